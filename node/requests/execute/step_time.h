/* How far a node trusts the clock of a transaction that another node coordinates. Any thread. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_STEP_TIME_H
#define TORC_NODE_REQUESTS_EXECUTE_STEP_TIME_H

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

/* By how much the clocks of a coordinator and of a slot's primary may differ in a transaction that
 * depends on the time. Beyond that, one of the two is over a second off, and logs a warning. */
#define CLOCK_SKEW_US_MAX UINT64_C(2000000)
#define CLOCK_SKEW_ERROR                                                                           \
    "ERR the clocks of two nodes differ by more than 2 s, and this request depends on the time; "  \
    "nothing was executed"

/* An expiry that counts from now may be set while the clocks differ by at most this part of it. A
 * clock's speed may be wrong by as much: see docs/guarantees.md. */
#define TTL_PER_CLOCK_SKEW 12

/* True if the expiries that the transaction has set are long enough for two clocks that differ by
 * `skew_us`. */
static inline bool step_time_allows_skew(const struct transaction_clock *clock, uint64_t skew_us)
{
    return clock->shortest_ttl_ms == 0 ||
           skew_us / 1000 <= clock->shortest_ttl_ms / TTL_PER_CLOCK_SKEW;
}

/* The results would have been exactly the same at any time before this, the expiries included. */
static inline uint64_t step_time_exact_until_us(const struct transaction_clock *clock)
{
    const uint64_t next_ms_us = (clock->now_us / 1000 + 1) * 1000;
    return clock->shortest_ttl_ms != 0 && next_ms_us < clock->same_until_us ? next_ms_us
                                                                            : clock->same_until_us;
}

/* The time at which a step executes: that of its transaction, unless that is far ahead of this
 * node's clock. Keys must not expire by such a time. */
static inline uint64_t step_time_us(const struct worker *worker, uint64_t clock_us)
{
    if (clock_us <= worker->now_wall_us + CLOCK_SKEW_US_MAX) {
        return clock_us;
    }
    const uint64_t now_us = clock_wall_us(); /* the thread may have read its clock long ago */
    return clock_us <= now_us + CLOCK_SKEW_US_MAX ? clock_us : now_us;
}

/* As slot_advance_clock, but the slot's clock does not stay ahead of this node's. A coordinator's
 * clock may be far ahead, and this node's may have been set back. Slot lock held. */
static inline void slot_follow_time(const struct worker *thread, struct slot *slot,
                                    uint64_t seen_us)
{
    slot_advance_clock(slot, seen_us);
    if (slot->clock_us > thread->now_wall_us) {
        const uint64_t now_us = clock_wall_us();
        slot->clock_us = slot->clock_us < now_us ? slot->clock_us : now_us;
    }
}

#endif
