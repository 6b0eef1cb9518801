#include "replication/disk/refill_credit.h"

#include "base/min_max.h"

/* A quarter of what breaks the log. A claim waits behind it, so it is no longer than a fast disk
 * needs to stay busy between two credits. */
#ifndef REFILL_QUEUE_BYTES
#define REFILL_QUEUE_BYTES (UINT64_C(16) * 1024 * 1024)
#endif
#define OBSERVED_MS_MIN 1000 /* a shorter burst of writes does not outrun the disk */
#define SHRINK_SHARE 16      /* a queue that loses less than this share has stayed as long */

/* More than half of the bound, which a checkpoint may fill. */
int64_t refill_credit_max(uint64_t bound)
{
    return (int64_t)min_u64(bound / 3 * 2, REFILL_QUEUE_BYTES);
}

/* True once the queue holds only what has come while refills waited. */
static bool has_turned_over(const struct queue_look *began, const struct queue_look *queue)
{
    return queue->done >= began->end && queue->now_ms >= began->now_ms + OBSERVED_MS_MIN;
}

int64_t refill_credit_follow(struct refill_credit *credit, const struct queue_look *queue)
{
    const uint64_t room = beyond((uint64_t)refill_credit_max(queue->bound), queue->size);
    if (room > 0) {
        *credit = (struct refill_credit){0};
        return (int64_t)room;
    }
    if (!credit->waits) {
        *credit = (struct refill_credit){.waits = true, .began = *queue};
    } else if (has_turned_over(&credit->began, queue)) {
        credit->is_outrun |= queue->size > credit->began.size - credit->began.size / SHRINK_SHARE;
        credit->began = *queue;
    }
    return credit->is_outrun ? REFILL_CREDIT_UNLIMITED : 0;
}
