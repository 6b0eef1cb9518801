/*
 * Scenarios in which all nodes lose power, and the primary of a large slot then has the shorter
 * copy. It must fetch the longer one, and only the keys that differ may travel.
 */
#ifndef TORC_TESTS_SIM_REAL_FETCHES_H
#define TORC_TESTS_SIM_REAL_FETCHES_H

#include "tests/sim/real/client.h"

/* The slot is busy, and the primary's disk is slow. In every other seed, a node that starts late
 * brings a new view during the fetch. */
void fetches_set_up_always(void);
void fetches_after_a_power_cut(struct client *client);

/* The primary's files pass for whole, but lack writes that it has missed as a replica. */
void fetches_set_up_without_acks(void);
void fetches_of_acknowledged_writes(struct client *client);

/* The replica evicts while it loads. The fetch must wait for a slow disk, but not for one that
 * hangs. */
void fetches_set_up_logs(void);
void fetches_of_a_thinned_slot(struct client *client);
void fetches_to_a_hanging_disk(struct client *client);

#endif
