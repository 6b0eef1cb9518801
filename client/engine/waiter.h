/*
 * Threads that wait for their calls, and the leader among them (the Leader/Followers pattern).
 *
 * The library has no I/O thread. A thread that has to wait becomes the leader if there is none, and
 * runs the engine for all threads until its own calls are answered. The others sleep, and are woken
 * when theirs are. A leader whose calls are answered hands over to a sleeping thread. So a call of
 * a single thread costs no switch between threads, and calls of many threads travel together.
 *
 *      RUNNING --sleeps--> SLEEPING --all calls answered--> DONE
 *                              '------made the leader-----> LEADING
 */
#ifndef TORC_CLIENT_ENGINE_WAITER_H
#define TORC_CLIENT_ENGINE_WAITER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct torc;

enum waiter_state { WAITER_RUNNING, WAITER_SLEEPING, WAITER_DONE, WAITER_LEADING };

/* One thread that waits; lies on its stack. */
struct waiter {
    _Atomic(uint32_t) state; /* enum waiter_state */
    uint32_t bit;            /* the futex bit that wakes it */
    /* under the handle's lock */
    size_t remaining; /* calls that are not answered */
    bool asleep;      /* it is in handle->sleepers */
    bool asks_again;  /* once answered, the thread will probably send its next call at once */
    enum waiter_state wake_as;
    struct waiter *next;
    struct waiter *previous;
};

/* The thread cannot be cancelled while it holds the lock. */
void handle_lock(struct torc *handle);
/* Also wakes the threads in handle->to_wake. */
void handle_unlock(struct torc *handle);
/* The same two, around a step in which the thread must not be cancelled either, such as a write. */
void handle_unlock_briefly(struct torc *handle);
void handle_relock(struct torc *handle);

/* Lock held. One of the waiter's calls is answered. */
void waiter_call_done(struct torc *handle, struct waiter *waiter);
/* For the callback thread, which is not among the sleepers: sleeps until it is woken. Lock held
 * before and after. */
enum waiter_state waiter_sleep_idle(struct torc *handle, struct waiter *waiter);
/* The same, for duration_us at most, which is under a second. WAITER_SLEEPING: it was not woken. */
enum waiter_state waiter_sleep_briefly(struct torc *handle, struct waiter *waiter,
                                       unsigned duration_us);
/* Lock held. Makes the calling thread the leader. False: there is one. */
bool leader_become(struct torc *handle);
/* Lock held, by the leader. Hands over to a thread that waits, if there is one. */
void leader_resign(struct torc *handle);
/* Lock held; released meanwhile. If there is no leader, runs one turn of the engine without
 * waiting. `waiter` is that of engine_step. */
void leader_step_once(struct torc *handle, const struct waiter *waiter);

/* Lock held; returns without it. Runs the engine, or sleeps while another thread does, until all
 * calls of the waiter are answered or until_ms has come. True: they are answered.
 * A cancellation point. The calls then go on, so the caller sees to whatever points at `waiter`. */
bool waiter_wait(struct torc *handle, struct waiter *waiter, uint64_t until_ms);
/* The same without a time limit. If the thread is cancelled, its calls are withdrawn. */
void waiter_wait_or_withdraw(struct torc *handle, struct waiter *waiter);

#endif
