/*
 * Scenarios in which all nodes lose power, and one of them starts late. The start must wait for it
 * if it alone has acknowledged writes, although the other holder's files look whole. With sound
 * files the start must not wait.
 */
#ifndef TORC_TESTS_SIM_REAL_DOUBTS_H
#define TORC_TESTS_SIM_REAL_DOUBTS_H

#include "tests/sim/real/client.h"

void doubts_set_up_always(void);
void doubts_set_up_two_zones(void);
/* The other holder's files are put back from a copy. In every other seed the late node first starts
 * with the others, and fails again during the recovery. */
void doubts_about_an_older_copy(struct client *client);
void doubts_spare_sound_files(struct client *client);

/* The other holder is a replica that was behind. In every other seed the third node starts without
 * --acks primary, and so has no doubt. */
void doubts_set_up_acks_primary(void);
void doubts_about_a_replica(struct client *client);

#endif
