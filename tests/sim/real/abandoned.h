/* Scripted scenarios in which nobody waits for a long read any more: see
 * node/requests/machine/abandon.h. */
#ifndef TORC_TESTS_SIM_REAL_ABANDONED_H
#define TORC_TESTS_SIM_REAL_ABANDONED_H

#include "tests/sim/real/client.h"

void abandoned_set_up(void);
void abandoned_by_clients(struct client *client);
void abandoned_by_a_node(struct client *client);

#endif
