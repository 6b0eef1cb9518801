/* Slots go back to a state from before a change of the key groups: see
 * ring/view/key_groups_sweep.h. */
#ifndef TORC_TESTS_SIM_REAL_STRAYS_H
#define TORC_TESTS_SIM_REAL_STRAYS_H

#include "tests/sim/real/client.h"

/* The files of some or all nodes are damaged before, during or after one or two changes, and the
 * operator accepts the loss. A client deletes keys as soon as it can. */
void strays_set_up_damage(void);
void strays_after_damage(struct client *client);

/* With --acks primary, a node with slow links to its replicas dies during or after a change. */
void strays_set_up_lagging_replicas(void);
void strays_after_a_failover(struct client *client);

#endif
