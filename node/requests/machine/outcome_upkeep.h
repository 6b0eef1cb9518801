/*
 * Gives the memory of request IDs back, also in slots that nobody writes to any more: see
 * replication/outcomes.h. Each worker looks after its share of the slots.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_OUTCOME_UPKEEP_H
#define TORC_NODE_REQUESTS_MACHINE_OUTCOME_UPKEEP_H

#include <stdint.h>

struct worker;

/* A job of each worker. `now_ms` is of the monotonic clock. */
void outcome_upkeep_tick(struct worker *worker, uint64_t now_ms);

#endif
