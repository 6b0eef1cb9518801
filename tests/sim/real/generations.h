/*
 * A node begins a generation of its data files only when the last one has replaced the old
 * segments. So a generation that never does that lets the files grow for ever.
 */
#ifndef TORC_TESTS_SIM_REAL_GENERATIONS_H
#define TORC_TESTS_SIM_REAL_GENERATIONS_H

#include "tests/sim/real/client.h"

/* At the end of every run: each node deletes the segments that its last generation replaces. */
void generations_check(void);

void generations_set_up(void);
/* A generation begins while its node receives a large slot. */
void generations_begin_in_a_refill(struct client *client);

#endif
