#include "client/engine/waiter.h"

#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"
#include "client/engine/outcome.h"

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

void handle_relock(struct torc *handle)
{
    int result = pthread_mutex_lock(&handle->lock);
    assert(result == 0);
}

void handle_unlock_briefly(struct torc *handle)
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

void handle_lock(struct torc *handle)
{
    cancellation_defer();
    handle_relock(handle);
}

void handle_unlock(struct torc *handle)
{
    handle_unlock_briefly(handle);
    cancellation_allow();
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

void leader_step_once(struct torc *handle, const struct waiter *waiter)
{
    if (leader_become(handle)) {
        DEFER_CANCELLATION();
        engine_step(handle, waiter, 0);
        leader_resign(handle);
    }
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
        const uint64_t wake_ms = until_ms + TIMER_GRAIN_MS; /* or it would spin at the end */
        const struct timespec until = {.tv_sec = (time_t)(wake_ms / 1000),
                                       .tv_nsec = (long)(wake_ms % 1000) * 1000000};
        futex_wait(&handle->wake_count, count, until_ms == UINT64_MAX ? NULL : &until, waiter->bit);
    }
}

/* The same for a thread of the program, which looks now and then whether it is cancelled: the futex
 * is no cancellation point. Asynchronous cancellation would not be safe here. Its signal may arrive
 * late, and glibc then acts on it in a system call under the lock. */
static uint32_t sleep_until_or_cancel(struct torc *handle, struct waiter *waiter, uint64_t until_ms)
{
    for (;;) {
        const uint64_t look_ms = clock_now_ms() + CANCEL_LOOK_MS;
        const uint32_t state = sleep_until(handle, waiter, look_ms < until_ms ? look_ms : until_ms);
        if (state != WAITER_SLEEPING || look_ms >= until_ms) {
            return state;
        }
        pthread_testcancel();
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
    if (sleep_until_or_cancel(handle, waiter, until_ms) == WAITER_DONE) {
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

/* One call of waiter_wait. */
struct wait {
    struct torc *handle;
    struct waiter *waiter;
    bool withdraws;
    bool leading;
    bool has_ended;
};

static void withdraw_calls(struct torc *handle, const struct waiter *waiter)
{
    /* To withdraw one call may complete others, so they are collected first. */
    struct call *calls = NULL;
    for (struct call *call = handle->live; call != NULL; call = call->live_next) {
        if (call->waiter == waiter) {
            call->waiter = NULL;
            call->expired_next = calls;
            calls = call;
        }
    }
    for (struct call *call = calls; call != NULL; call = call->expired_next) {
        if (!call->completed) {
            outcome_withdraw(handle, call);
        }
    }
    engine_flush_now(handle); /* calls of other threads may have waited behind them */
}

/* The thread was without the lock: in epoll_wait as the leader, or asleep. */
static void end_if_cancelled(struct wait *wait)
{
    struct torc *handle = wait->handle;
    struct waiter *waiter = wait->waiter;
    if (TORC_LIKELY(wait->has_ended)) {
        return;
    }
    handle_lock(handle);
    if (wait->leading) {
        handle->polling = false;
    } else if (waiter->asleep) {
        leave_sleepers(handle, waiter);
    } else {
        wait->leading = waiter->wake_as == WAITER_LEADING;
    }
    if (wait->withdraws) {
        withdraw_calls(handle, waiter);
    }
    if (wait->leading) {
        leader_resign(handle);
    }
    handle_unlock(handle);
}

static bool wait_until(struct torc *handle, struct waiter *waiter, uint64_t until_ms,
                       bool withdraws)
{
    ON_EXIT(end_if_cancelled)
    struct wait wait = {.handle = handle, .waiter = waiter, .withdraws = withdraws};
    while (waiter->remaining > 0 && (until_ms == UINT64_MAX || clock_now_ms() < until_ms)) {
        wait.leading = wait.leading || leader_become(handle);
        if (wait.leading) {
            engine_step(handle, waiter, until_ms);
            continue;
        }
        const enum waiter_state state = sleep_among_waiters(handle, waiter, until_ms);
        if (state == WAITER_DONE) {
            wait.has_ended = true;
            return true;
        }
        wait.leading = state == WAITER_LEADING;
    }
    const bool done = waiter->remaining == 0;
    if (wait.leading) {
        leader_resign(handle);
    }
    wait.has_ended = true;
    handle_unlock(handle);
    return done;
}

bool waiter_wait(struct torc *handle, struct waiter *waiter, uint64_t until_ms)
{
    return wait_until(handle, waiter, until_ms, false);
}

void waiter_wait_or_withdraw(struct torc *handle, struct waiter *waiter)
{
    (void)wait_until(handle, waiter, UINT64_MAX, true);
}
