/*
 * A lock for sections that take a few hundred nanoseconds: there spinning costs less than sleeping.
 * A thread that finds it held for longer sleeps for a moment.
 *
 * Some sections take long all the same, such as a command on millions of members. The holder says
 * so (spin_is_long). Threads that must not wait for that use spin_try_lock. One of them may *claim*
 * the lock: that thread gets the lock next, and can do other work until then.
 */
#ifndef TORC_NODE_OS_SPINLOCK_H
#define TORC_NODE_OS_SPINLOCK_H

#include "base/attributes.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* In `word`, beside the byte `held`. */
#define SPIN_CLAIMED 0x100u
#define SPIN_LONG 0x10000u

/* Zeroed = free. Taking the lock compares the whole word, so that a claim keeps everybody else out.
 * Releasing it writes only the first byte, so that a claim stays, and costs nothing. */
struct spinlock {
    union {
        _Atomic uint32_t word;
        _Atomic uint8_t held;
    };
};
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "`held` is the lowest byte of `word`");

static inline bool spin_take(struct spinlock *lock)
{
    uint32_t expected = 0;
    return atomic_compare_exchange_weak_explicit(&lock->word, &expected, 1, memory_order_acquire,
                                                 memory_order_relaxed);
}

void spin_wait(struct spinlock *lock);
bool spin_wait_briefly(struct spinlock *lock);

static inline void spin_lock(struct spinlock *lock)
{
    if (TORC_UNLIKELY(!spin_take(lock))) {
        spin_wait(lock);
    }
}

/* False: somebody holds the lock for long, has claimed it, or is preempted while holding it. */
static inline bool spin_try_lock(struct spinlock *lock)
{
    return TORC_LIKELY(spin_take(lock)) || spin_wait_briefly(lock);
}

/* As spin_try_lock, but waits a tenth of a second or more for a holder that is preempted. */
bool spin_try_lock_patiently(struct spinlock *lock);

static inline void spin_unlock(struct spinlock *lock)
{
    atomic_store_explicit(&lock->held, 0, memory_order_release);
}

/* The holder will take long: others need not even try. Any thread may release the lock then. */
static inline void spin_is_long(struct spinlock *lock)
{
    atomic_fetch_or_explicit(&lock->word, SPIN_LONG, memory_order_relaxed);
}
/* For the holder: true if it has called spin_is_long. */
static inline bool spin_is_held_long(const struct spinlock *lock)
{
    return (atomic_load_explicit(&lock->word, memory_order_relaxed) & SPIN_LONG) != 0;
}
/* Instead of spin_unlock, after spin_is_long. */
static inline void spin_unlock_long(struct spinlock *lock)
{
    atomic_fetch_and_explicit(&lock->word, ~(SPIN_LONG | 1u), memory_order_release);
}

/* From now on nobody else gets the lock. True: the caller has it. False: call again later. Only one
 * thread ever claims a lock. */
static inline bool spin_claim(struct spinlock *lock)
{
    uint32_t before =
        atomic_fetch_or_explicit(&lock->word, SPIN_CLAIMED | 1u, memory_order_acquire);
    return (before & 1u) == 0;
}
/* Instead of spin_unlock, after a claim. */
static inline void spin_unlock_claimed(struct spinlock *lock)
{
    atomic_store_explicit(&lock->word, 0, memory_order_release);
}

#endif
