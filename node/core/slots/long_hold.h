/*
 * Notes that a slot's transaction (transactions/commit/coordinator.h) is slow but making progress,
 * so that requests that wait for the slot do not time out. The notes are only hints, and expire in
 * case the transaction's node is gone. Any thread.
 */
#ifndef TORC_NODE_CORE_SLOTS_LONG_HOLD_H
#define TORC_NODE_CORE_SLOTS_LONG_HOLD_H

#include "node/core/slot.h"
#include "node/os/clock.h"

#define LONG_HOLD_SECONDS 300
/* In that time a slot asks the home slot several times: see settling.h. */
#define PROGRESS_MS 1000

/* Call it when helpers work for the slot's transaction, which may then take long. */
static inline void long_hold_note(struct slot *slot)
{
    atomic_store(&slot->long_until_s, (uint32_t)(clock_monotonic_ms() / 1000 + LONG_HOLD_SECONDS));
}

static inline void long_hold_clear(struct slot *slot)
{
    atomic_store_explicit(&slot->long_until_s, 0, memory_order_relaxed);
}

static inline bool long_hold_is_noted(const struct slot *slot)
{
    const uint32_t until_s = atomic_load_explicit(&slot->long_until_s, memory_order_relaxed);
    return until_s != 0 && clock_monotonic_ms() / 1000 < until_s;
}

/* Call it when the slot's transaction has taken a step, here or elsewhere, or has ended and the
 * next one begins. */
static inline void slot_note_progress(struct slot *slot, uint64_t now_ms)
{
    atomic_store_explicit(&slot->progress_until_ms, now_ms + PROGRESS_MS, memory_order_relaxed);
}

/* True if long_hold_note or slot_note_progress has noted the slot, and the note has not
 * expired. */
static inline bool slot_makes_progress(const struct slot *slot)
{
    const uint64_t until_ms = atomic_load_explicit(&slot->progress_until_ms, memory_order_relaxed);
    return (until_ms != 0 && clock_monotonic_ms() < until_ms) || long_hold_is_noted(slot);
}

#endif
