#include "client/engine/waiter.h"

#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"

#include <assert.h>
#include <limits.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

/* All threads of a handle sleep on one futex, which counts wake-ups. So one system call wakes all
 * threads whose calls are answered, and they run one after the other instead of each preempting the
 * thread that wakes the next. Threads share 31 futex bits, so that few are woken in vain; the
 * callback thread has the last bit to itself. */
#define LOOP_BIT (UINT32_C(1) << 31)

static void futex_wake(_Atomic(uint32_t) *word, uint32_t bits)
{
    (void)syscall(SYS_futex, word, FUTEX_WAKE_BITSET | FUTEX_PRIVATE_FLAG, INT_MAX, NULL, NULL,
                  bits);
}

/* `until` is a time of the exact clock; the clock of deadlines is a little behind it. NULL: no
 * limit. */
static void futex_wait(_Atomic(uint32_t) *word, uint32_t value, const struct timespec *until,
                       uint32_t bits)
{
    (void)syscall(SYS_futex, word, FUTEX_WAIT_BITSET | FUTEX_PRIVATE_FLAG, value, until, NULL,
                  bits);
}

void handle_lock(struct torc *handle)
{
    int result = pthread_mutex_lock(&handle->lock);
    assert(result == 0);
}

void handle_unlock(struct torc *handle)
{
    uint32_t bits = 0;
    while (handle->to_wake != NULL) {
        struct waiter *waiter = handle->to_wake;
        handle->to_wake = waiter->next;
        bits |= waiter->bit;
        /* After this store the waiter's memory may be gone: its thread may see the state before it
         * is woken. */
        atomic_store_explicit(&waiter->state, waiter->wake_as, memory_order_release);
    }
    if (bits != 0) {
        atomic_fetch_add_explicit(&handle->wake_count, 1, memory_order_acq_rel);
    }
    int result = pthread_mutex_unlock(&handle->lock);
    assert(result == 0);
    if (bits != 0) {
        futex_wake(&handle->wake_count, bits);
    }
}

static void leave_sleepers(struct torc *handle, struct waiter *waiter)
{
    assert(waiter->asleep);
    waiter->asleep = false;
    LIST_REMOVE(handle->sleepers, waiter, next, previous);
}

static void wake(struct torc *handle, struct waiter *waiter, enum waiter_state wake_as)
{
    leave_sleepers(handle, waiter);
    waiter->wake_as = wake_as;
    waiter->next = handle->to_wake;
    handle->to_wake = waiter;
}

void waiter_call_done(struct torc *handle, struct waiter *waiter)
{
    assert(waiter->remaining > 0);
    waiter->remaining--;
    if (waiter->remaining > 0) {
        return;
    }
    handle->blocking_answered += waiter->asks_again || waiter->asleep;
    handle->gather.answered += waiter->asks_again;
    if (waiter->asleep) {
        wake(handle, waiter, WAITER_DONE);
    }
}

bool leader_become(struct torc *handle)
{
    if (handle->has_leader) {
        return false;
    }
    handle->has_leader = true;
    handle->leader_changes++;
    return true;
}

void leader_resign(struct torc *handle)
{
    assert(handle->has_leader);
    if (handle->sleepers != NULL) {
        handle->leader_changes++;
        wake(handle, handle->sleepers, WAITER_LEADING);
        return;
    }
    handle->has_leader = false;
    callbacks_offer_lead(handle);
}

/* Called without the lock. Sleeps until the waiter's state changes, or until_ms. */
static uint32_t sleep_until(struct torc *handle, struct waiter *waiter, uint64_t until_ms)
{
    for (;;) {
        const uint32_t count = atomic_load_explicit(&handle->wake_count, memory_order_acquire);
        const uint32_t state = atomic_load_explicit(&waiter->state, memory_order_acquire);
        if (state != WAITER_SLEEPING || (until_ms != UINT64_MAX && clock_now_ms() >= until_ms)) {
            return state;
        }
        const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                       .tv_nsec = (long)(until_ms % 1000) * 1000000};
        futex_wait(&handle->wake_count, count, until_ms == UINT64_MAX ? NULL : &until, waiter->bit);
    }
}

static void begin_sleep(struct waiter *waiter, uint32_t bit)
{
    waiter->bit = bit;
    atomic_store_explicit(&waiter->state, WAITER_SLEEPING, memory_order_relaxed);
}

/* Lock held; releases it, and sleeps until until_ms at most. WAITER_DONE: returns without the lock.
 * WAITER_LEADING: returns with the lock, as the leader. Anything else: returns with the lock, after
 * until_ms. */
static enum waiter_state sleep_among_waiters(struct torc *handle, struct waiter *waiter,
                                             uint64_t until_ms)
{
    begin_sleep(waiter, UINT32_C(1) << (handle->sleep_count++ % 31));
    waiter->asleep = true;
    LIST_APPEND(handle->sleepers, waiter, next, previous);
    handle_unlock(handle);
    if (sleep_until(handle, waiter, until_ms) == WAITER_DONE) {
        return WAITER_DONE;
    }
    handle_lock(handle);
    if (waiter->asleep) {
        leave_sleepers(handle, waiter);
        return WAITER_RUNNING;
    }
    /* It was woken just when its time was over. */
    const uint32_t state = atomic_load_explicit(&waiter->state, memory_order_relaxed);
    if (state == WAITER_DONE) {
        handle_unlock(handle);
    }
    return (enum waiter_state)state;
}

enum waiter_state waiter_sleep_idle(struct torc *handle, struct waiter *waiter)
{
    begin_sleep(waiter, LOOP_BIT);
    handle_unlock(handle);
    const uint32_t state = sleep_until(handle, waiter, UINT64_MAX);
    handle_lock(handle);
    return (enum waiter_state)state;
}

enum waiter_state waiter_sleep_briefly(struct torc *handle, struct waiter *waiter,
                                       unsigned duration_us)
{
    struct timespec until;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += (long)duration_us * 1000;
    until.tv_sec += until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    begin_sleep(waiter, LOOP_BIT);
    handle_unlock(handle);
    const uint32_t count = atomic_load_explicit(&handle->wake_count, memory_order_acquire);
    if (atomic_load_explicit(&waiter->state, memory_order_acquire) == WAITER_SLEEPING) {
        futex_wait(&handle->wake_count, count, &until, waiter->bit);
    }
    handle_lock(handle);
    return (enum waiter_state)atomic_load_explicit(&waiter->state, memory_order_relaxed);
}

bool waiter_wait(struct torc *handle, struct waiter *waiter, uint64_t until_ms)
{
    bool leading = false;
    while (waiter->remaining > 0 && (until_ms == UINT64_MAX || clock_now_ms() < until_ms)) {
        leading = leading || leader_become(handle);
        if (leading) {
            engine_step(handle, waiter, until_ms);
            continue;
        }
        const enum waiter_state state = sleep_among_waiters(handle, waiter, until_ms);
        if (state == WAITER_DONE) {
            return true;
        }
        leading = state == WAITER_LEADING;
    }
    const bool done = waiter->remaining == 0;
    if (leading) {
        leader_resign(handle);
    }
    handle_unlock(handle);
    return done;
}
