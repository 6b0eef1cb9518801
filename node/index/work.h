/*
 * Bounds the work of a search. Every long loop spends steps, and stops with TORC_ETOOBIG when it is
 * refused. So the node can move a query from a worker to a helper, and end it at its timeout, while
 * the code that searches knows no clock. Pure.
 */
#ifndef TORC_NODE_INDEX_WORK_H
#define TORC_NODE_INDEX_WORK_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

/* A step takes about as long as looking at one entry: some 20 ns. */
struct work {
    int64_t steps_left;
    /* Called when the steps are used up. Returns how many more may be spent; 0 = stop. May be NULL.
     */
    int64_t (*renew)(void *context);
    void *context;
};

#define WORK_UNLIMITED ((struct work){.steps_left = INT64_MAX})

bool work_renew(struct work *work);

/* False: stop. It then stays false. */
static inline bool work_spend(struct work *work, uint64_t steps)
{
    work->steps_left -= (int64_t)steps;
    return TORC_LIKELY(work->steps_left >= 0) || work_renew(work);
}

#endif
