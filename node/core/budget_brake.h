/*
 * The *brake*. After a burst of writes, the process is larger than the counters say for a few
 * seconds, until eviction, compaction and the overhead catch up. Whoever would go on without room
 * waits for that first: client buffers and loans in budget.c, and the search feed. Pure.
 */
#ifndef TORC_NODE_CORE_BUDGET_BRAKE_H
#define TORC_NODE_CORE_BUDGET_BRAKE_H

#include "node/core/budget.h"

/* The overhead begins to follow within two seconds. A lag that lasts longer may never end. */
#define BRAKE_MS 3000

struct overdraft {
    int64_t size; /* of the process, if the waiter goes on now */
    int64_t lag;  /* bytes that the process may give back meanwhile */
    int64_t waited_ms;
};

/* True if the waiter must not go on yet. `limit` is --memory. */
static inline bool budget_brakes(int64_t limit, struct overdraft overdraft)
{
    return overdraft.size > budget_watermark(limit, WATERMARK_STOP) &&
           overdraft.lag > budget_tolerance(limit) && overdraft.waited_ms < BRAKE_MS;
}

#endif
