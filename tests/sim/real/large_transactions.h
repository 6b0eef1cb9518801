/* A scripted scenario (scripted.h) in which transactions with many steps take turns for memory: see
 * node/transactions/commit/step_room.h. */
#ifndef TORC_TESTS_SIM_REAL_LARGE_TRANSACTIONS_H
#define TORC_TESTS_SIM_REAL_LARGE_TRANSACTIONS_H

#include "tests/sim/real/scenario.h"

void large_transactions_set_up(void);
void large_transactions_take_turns(struct client *client);

#endif
