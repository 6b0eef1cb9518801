/* Scripted scenario: clients hang up while their writes wait for a node that is cut off. */
#ifndef TORC_TESTS_SIM_REAL_GIVEN_UP_H
#define TORC_TESTS_SIM_REAL_GIVEN_UP_H

#include "tests/sim/real/client.h"

void given_up_set_up(void);
/* A write that its client has given up overwrites no later one. The writes of clients that hang up
 * at once are made, and so are deletions. */
void given_up_writes(struct client *client);

#endif
