/*
 * Marks slots that a long transaction holds (transactions/coordinator.h), so that requests for them
 * do not time out. The mark is only a hint, and expires in case the transaction's node is gone. Any
 * thread.
 */
#ifndef TORC_NODE_CORE_LONG_HOLD_H
#define TORC_NODE_CORE_LONG_HOLD_H

#include "node/core/slot.h"
#include "node/os/clock.h"

#define LONG_HOLD_SECONDS 300

static inline void long_hold_mark(struct slot *slot)
{
    atomic_store(&slot->long_until_s, (uint32_t)(clock_monotonic_ms() / 1000 + LONG_HOLD_SECONDS));
}

static inline void long_hold_clear(struct slot *slot)
{
    atomic_store_explicit(&slot->long_until_s, 0, memory_order_relaxed);
}

static inline bool long_hold_is_marked(const struct slot *slot)
{
    const uint32_t until_s = atomic_load_explicit(&slot->long_until_s, memory_order_relaxed);
    return until_s != 0 && clock_monotonic_ms() / 1000 < until_s;
}

#endif
