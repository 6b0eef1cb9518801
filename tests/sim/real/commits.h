/*
 * Scripted scenarios for transactions over slots. Links are slow, so that transactions meet, and
 * a fault finds many of them between their votes and their commit. lists.h checks the results.
 */
#ifndef TORC_TESTS_SIM_REAL_COMMITS_H
#define TORC_TESTS_SIM_REAL_COMMITS_H

#include "tests/sim/real/client.h"

/* For three nodes and no fault. */
void commits_under_contention(struct client *client);
void commits_beside_expiry(struct client *client);
void commits_in_opposite_orders(struct client *client);
void commits_during_hand_overs(struct client *client);

/* For three nodes with one copy. */
void commits_beside_a_slow_reader(struct client *client);
void commits_with_a_slow_step(struct client *client);

void commits_set_up_for_a_crash(void);
void commits_during_a_crash(struct client *client);
/* See node/transactions/commit/early_undo.h. */
void commits_with_early_undos(struct client *client);

#endif
