/*
 * Keeps a stream of transactions from starving other commands: while a plain command waits for a
 * slot that transactions have locked, no new transaction gets the slot. Also spares
 * the transactions that wait for one slot a retry whenever any other slot is released, and lets a
 * release wake only the workers that wait for the slot. Any thread.
 */
#ifndef TORC_NODE_CORE_SLOTS_SLOT_TURNS_H
#define TORC_NODE_CORE_SLOTS_SLOT_TURNS_H

#include "node/core/slot.h"
#include "node/core/slots/long_hold.h"
#include "node/core/worker.h"

/* Makes the slot's next release wake this worker. A worker that must wait again calls it again.
 * Only a call under the slot's lock is sure to miss no release. A helper polls, and is not woken.
 */
void slot_await(const struct worker *thread, struct slot *slot);

static inline bool slot_is_awaited(const struct slot *slot)
{
    return atomic_load(&slot->waiting_workers) != 0;
}

/* Wakes the workers that wait for the slot. They stay noted until its next release, because
 * release_is_pending may keep them from asking again. */
static inline void slot_wake_waiters(struct node *node, const struct slot *slot)
{
    workers_look_again_among(node, atomic_load(&slot->waiting_workers), NULL);
}

/* `change` is 1 or -1. */
static inline void slot_count_waiter(struct slot *slot, int change)
{
    atomic_fetch_add(&slot->commands_waiting, (uint32_t)change);
}

/* True if a transaction must not lock the slot now, because commands are waiting for it. */
static inline bool slot_must_give_way(const struct worker *thread, struct slot *slot)
{
    if (TORC_LIKELY(atomic_load(&slot->commands_waiting) == 0)) {
        return false;
    }
    slot_await(thread, slot); /* first, since slot_end_turn needs no lock */
    atomic_store(&slot->gave_way, true);
    return true;
}

/* Call it after a command that may have waited has used the slot. Wakes the transactions that gave
 * way, and keeps them from timing out behind a long queue. */
static inline void slot_end_turn(struct node *node, struct slot *slot)
{
    if (TORC_UNLIKELY(atomic_load(&slot->gave_way)) && atomic_exchange(&slot->gave_way, false)) {
        slot_note_progress(slot, clock_monotonic_ms());
        slot_wake_waiters(node, slot);
    }
}

/* Call it when a transaction has given up a lock, or a place in the queue. Slot lock held. */
static inline void slot_count_release(struct slot *slot)
{
    atomic_fetch_add(&slot->releases, 1);
}

/* For a request that cannot continue before the next slot_count_release. Slot lock held. */
static inline struct awaited_release slot_next_release(const struct slot *slot)
{
    return (struct awaited_release){(uint16_t)(slot->copy.index + 1), atomic_load(&slot->releases)};
}

static inline bool release_is_pending(const struct node *node, struct awaited_release awaited)
{
    return awaited.slot_plus_one != 0 &&
           atomic_load(&node->slots[awaited.slot_plus_one - 1].releases) == awaited.releases;
}

#endif
