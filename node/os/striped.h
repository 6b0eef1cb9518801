/*
 * A lock and a counter that all workers use at most commands. Each has a cache line for each
 * worker, so the usual operation writes no common line, and a rare one visits all lines. `thread`
 * is the index of the calling worker. Any other number is correct too, but slower.
 */
#ifndef TORC_NODE_OS_STRIPED_H
#define TORC_NODE_OS_STRIPED_H

#include "base/limits.h"
#include "node/os/spinlock.h"

#define STRIPE_COUNT 16 /* the most workers that a node has by default */
#define STRIPE_HELD_MAX 64

/* A readers-writer lock, for data that seldom changes. Zeroed = free. */
struct striped_lock {
    struct {
        char padding[CACHE_LINE - sizeof(struct spinlock)];
        struct spinlock lock;
    } stripes[STRIPE_COUNT];
    char padding[CACHE_LINE];
};

/* For a reader, which passes the result to spin_unlock. */
static inline struct spinlock *striped_lock_one(struct striped_lock *lock, unsigned thread)
{
    struct spinlock *own = &lock->stripes[thread % STRIPE_COUNT].lock;
    spin_lock(own);
    return own;
}

/* For a writer. */
static inline void striped_lock_all(struct striped_lock *lock)
{
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        spin_lock(&lock->stripes[i].lock);
    }
}

static inline void striped_unlock_all(struct striped_lock *lock)
{
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        spin_unlock(&lock->stripes[i].lock);
    }
}

/* Zeroed = 0. */
struct striped_counter {
    _Atomic int64_t posted;
    struct {
        char padding[CACHE_LINE - sizeof(int64_t)];
        _Atomic int64_t held;
    } stripes[STRIPE_COUNT];
    char padding[CACHE_LINE];
};

static inline void striped_add(struct striped_counter *counter, unsigned thread, int64_t change)
{
    _Atomic int64_t *own = &counter->stripes[thread % STRIPE_COUNT].held;
    const int64_t held = atomic_fetch_add_explicit(own, change, memory_order_relaxed) + change;
    if (held > STRIPE_HELD_MAX || held < -STRIPE_HELD_MAX) {
        atomic_fetch_add(&counter->posted, atomic_exchange(own, 0));
    }
}

/* Exact while nobody adds. */
static inline uint64_t striped_sum(const struct striped_counter *counter)
{
    int64_t sum = atomic_load(&counter->posted);
    for (unsigned i = 0; i < STRIPE_COUNT; i++) {
        sum += atomic_load(&counter->stripes[i].held);
    }
    return sum > 0 ? (uint64_t)sum : 0;
}

/* Reads the stripes only if the sum is near the limit, or above. */
static inline bool striped_exceeds(const struct striped_counter *counter, uint64_t limit)
{
    const int64_t most = atomic_load(&counter->posted) + (int64_t)STRIPE_COUNT * STRIPE_HELD_MAX;
    return (uint64_t)most > limit && striped_sum(counter) > limit;
}

#endif
