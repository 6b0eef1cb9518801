/* Searches beside writes. A search sees each key once, every write that was answered before it
 * began, and no write that may still vanish. */
#ifndef TORC_TESTS_SIM_REAL_SEARCHES_H
#define TORC_TESTS_SIM_REAL_SEARCHES_H

#include "tests/sim/real/scenario.h"

extern const struct workload searches_workload;

/* Scripted scenarios, for searches_set_up or searches_set_up_calm. */
void searches_set_up(void);
void searches_set_up_calm(void);
void searches_beside_writes(struct client *client);
void searches_of_a_new_index(struct client *client);
void searches_beside_groups(struct client *client);
void searches_during_hand_overs(struct client *client);
void searches_during_a_crash(struct client *client);
void searches_after_a_lost_commit(struct client *client);
void searches_after_a_failover(struct client *client);

void searches_set_up_growth(void);
void searches_while_a_node_joins(struct client *client);

void searches_set_up_eviction(void);
void searches_beside_eviction(struct client *client);

#endif
