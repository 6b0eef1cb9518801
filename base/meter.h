/*
 * Bounds a piece of work in time and in memory. Every long loop spends steps, and every large
 * allocation is announced. When the steps are used up, the meter asks its owner, who knows the
 * clock, the client and the bytes that the thread has allocated. So the node can move work from a
 * worker to a helper, or end it, while the code that does the work stays pure.
 *
 * A command's meter is in its call (node/commands/call.h). One thread at a time.
 */
#ifndef TORC_BASE_METER_H
#define TORC_BASE_METER_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A step takes some 20 ns: to look at one entry of an index, or to copy METER_STEP_BYTES. */
#define METER_STEP_BYTES 16
#define METER_MEMBER_STEPS 8           /* to visit one member of a value */
#define METER_BYTES_SMALL (16u * 1024) /* smaller allocations only count as steps */

enum meter_need {
    METER_STEPS,    /* the steps are used up; the owner never waits, so locks may be held */
    METER_PROGRESS, /* the same, for work that cannot stop now; the answer is always true */
    METER_MEMORY,   /* the bytes are working memory; the owner may wait for room */
    METER_COPY,     /* the same for a copy of stored data or of arguments */
    METER_REPLY,    /* a reply is about to have so many bytes in all: see node/resp/reply.h */
};

struct meter {
    int64_t steps_left;
    /* False: stop. True: go on, and steps_left is not negative. NULL: always stop. */
    bool (*check)(struct meter *meter, enum meter_need need, uint64_t bytes);
};

#define METER_UNLIMITED ((struct meter){.steps_left = INT64_MAX})

/* False: stop. It then stays false. */
static inline bool meter_spend(struct meter *meter, uint64_t steps)
{
    meter->steps_left -= (int64_t)steps;
    return TORC_LIKELY(meter->steps_left >= 0) ||
           (meter->check != NULL && meter->check(meter, METER_STEPS, 0));
}

/* As meter_spend, before `bytes` of working memory are allocated. Memory that nobody announces is
 * counted too, but only when the steps are used up. */
static inline bool meter_reserve(struct meter *meter, uint64_t bytes)
{
    if (bytes < METER_BYTES_SMALL || meter->check == NULL) {
        return meter_spend(meter, bytes / METER_STEP_BYTES);
    }
    meter->steps_left -= (int64_t)(bytes / METER_STEP_BYTES);
    return meter->check(meter, METER_MEMORY, bytes);
}

#endif
