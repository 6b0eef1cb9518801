/* Scripted scenarios (scripted.h) in which a disk or a replica falls behind a node with --memory.
 */
#ifndef TORC_TESTS_SIM_REAL_MEMORY_H
#define TORC_TESTS_SIM_REAL_MEMORY_H

#include "tests/sim/real/scenario.h"

/* Fails the run if a node outgrows --memory and its overshoot, until the load has ended. */
void memory_watch_nodes(void);

/* For the workloads, under faults. */
void memory_set_up_disks(void);
void memory_set_up_disks_without_eviction(void);

void memory_set_up_one_hanging_disk(void);
void memory_beside_a_hanging_disk(struct client *client);

void memory_set_up_without_acks(void);
void memory_beside_a_slow_replica(struct client *client);

void memory_set_up_one_node(void);
void memory_with_lent_values(struct client *client);

void memory_set_up_cache(void);
void memory_with_one_large_slot(struct client *client);

void memory_set_up_multiplying(void);
void memory_beside_multiplying_requests(struct client *client);

#endif
