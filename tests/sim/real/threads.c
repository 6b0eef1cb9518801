/* Threads, locks and sleeps of a node, on fibers; and the search for deadlocks. */
#include "node/os/spinlock.h"
#include "tests/sim/real/atomics.h"
#include "tests/sim/real/fiber.h"
#include "tests/sim/real/host.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define DEADLOCK_AFTER (3 * SECOND) /* of waiting for one lock, while no thread is frozen */
#define HOLDERS 1021

/* ---- who waits for whom ---- */

/* The last thread that has taken each lock. One lock may push out another. */
static struct holder {
    const volatile void *lock;
    const struct fiber *fiber;
} holders[HOLDERS];

static struct holder *holder_of(const volatile void *lock)
{
    return &holders[(uintptr_t)lock % HOLDERS];
}

static void note_holder(const volatile void *lock)
{
    *holder_of(lock) = (struct holder){lock, fiber_self()};
}

static void show_thread(struct fiber *thread)
{
    printf("    %s: %s %p", thread->process->host->name, thread->name, (void *)thread);
    if (thread->lock != NULL) {
        const struct holder *holder = holder_of(thread->lock);
        const struct fiber *by = holder->lock == thread->lock ? holder->fiber : NULL;
        printf(" waits for %s, held by %s %p", thread->lock_kind, by == NULL ? "?" : by->name,
               (const void *)by);
    }
    putchar('\n');
    fiber_show(thread);
}

static void show_threads(void *context, uint64_t tag)
{
    (void)tag;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        struct fiber *at = host_runs(host_at(i)) ? host_at(i)->process->threads : NULL;
        for (; at != NULL; at = at->next_thread) {
            if (at->lock != NULL || at->polls_since != 0) {
                show_thread(at);
            }
        }
    }
    fiber_wake(context);
}

void hosts_show_waiting_threads(void)
{
    world_after(0, show_threads, fiber_self(), 0); /* only the scheduler can enter a fiber */
    fiber_wait(NEVER);
}

static void want_lock(const char *kind, const void *lock)
{
    struct fiber *self = fiber_self();
    self->lock_kind = kind;
    self->lock = lock;
    self->lock_wanted_at = world_now();
}

static void look_for_deadlock(void)
{
    struct fiber *self = fiber_self();
    if (self->lock != NULL && world_now() > self->lock_wanted_at + DEADLOCK_AFTER &&
        world_now() > self->process->frozen_until + DEADLOCK_AFTER) {
        self->process->frozen_until = NEVER - DEADLOCK_AFTER; /* one report is enough */
        hosts_show_waiting_threads();
        fail("deadlock", "%s of %s does not get %s", self->name, self->process->host->name,
             self->lock_kind);
    }
}

/* ---- spin locks and sleeps ---- */

void atomics_before(void)
{
    /* A thread that spins sleeps soon enough. */
    if (fiber_self() != NULL && fiber_self()->lock == NULL) {
        fiber_preempt();
    }
}

bool atomics_after(const volatile void *object, bool swapped)
{
    if (swapped) {
        note_holder(object);
    }
    return swapped;
}

void __real_spin_wait(struct spinlock *lock);
REPLACE(void, spin_wait, struct spinlock *lock)
{
    want_lock("a spin lock", lock);
    __real_spin_wait(lock);
    fiber_self()->lock = NULL;
}

REPLACE(int, nanosleep, const struct timespec *time, struct timespec *left)
{
    (void)left;
    struct fiber *self = fiber_self();
    self->polls_since = self->polls_since == 0 ? world_now() : self->polls_since;
    /* A sleep may last longer than asked. That makes long polling cheap to simulate. */
    const uint64_t longer = (world_now() - self->polls_since) / 32;
    look_for_deadlock();
    fiber_sleep((uint64_t)time->tv_sec * SECOND + (uint64_t)time->tv_nsec / 1000 + draw(1, 60) +
                (longer < 2 * MS ? longer : 2 * MS));
    return 0;
}

/* ---- mutexes and conditions ---- */

/* What the memory of both holds here. Their static initializers zero it. */
struct __attribute__((may_alias)) queue {
    struct fiber *owner;
    struct fiber *waiters;
};

static void wait_in(struct queue *queue, uint64_t timeout)
{
    struct fiber *self = fiber_self();
    self->next_waiter = queue->waiters;
    queue->waiters = self;
    fiber_wait(timeout);
    for (struct fiber **at = &queue->waiters; *at != NULL; at = &(*at)->next_waiter) {
        if (*at == self) {
            *at = self->next_waiter;
            break;
        }
    }
}

static void wake_one(struct queue *queue)
{
    if (queue->waiters != NULL) {
        fiber_wake(queue->waiters);
        queue->waiters = queue->waiters->next_waiter;
    }
}

static void wake_all(struct queue *queue)
{
    while (queue->waiters != NULL) {
        wake_one(queue);
    }
}

REPLACE(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
    struct queue *queue = (struct queue *)mutex;
    fiber_preempt();
    want_lock("a mutex", mutex);
    while (queue->owner != NULL) {
        look_for_deadlock();
        wait_in(queue, SECOND);
    }
    fiber_self()->lock = NULL;
    queue->owner = fiber_self();
    note_holder(mutex);
    return 0;
}

REPLACE(int, pthread_mutex_trylock, pthread_mutex_t *mutex)
{
    struct queue *queue = (struct queue *)mutex;
    fiber_preempt();
    if (queue->owner != NULL) {
        return EBUSY;
    }
    queue->owner = fiber_self();
    note_holder(mutex);
    return 0;
}

REPLACE(int, pthread_mutex_unlock, pthread_mutex_t *mutex)
{
    struct queue *queue = (struct queue *)mutex;
    assert(queue->owner == fiber_self());
    queue->owner = NULL;
    wake_all(queue);
    return 0;
}

REPLACE(int, pthread_mutex_destroy, pthread_mutex_t *mutex)
{
    assert(((struct queue *)mutex)->owner == NULL);
    return 0;
}

REPLACE(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    __wrap_pthread_mutex_unlock(mutex);
    wait_in((struct queue *)condition, NEVER);
    return __wrap_pthread_mutex_lock(mutex);
}

/* The condition uses the monotonic clock. */
REPLACE(int, pthread_cond_timedwait, pthread_cond_t *condition, pthread_mutex_t *mutex,
        const struct timespec *until)
{
    const uint64_t until_ns = (uint64_t)until->tv_sec * 1000000000 + (uint64_t)until->tv_nsec;
    const uint64_t now_ns = host_monotonic_ns(host_self());
    if (now_ns >= until_ns) {
        return ETIMEDOUT;
    }
    __wrap_pthread_mutex_unlock(mutex);
    wait_in((struct queue *)condition, (until_ns - now_ns) / 1000 + 1);
    return __wrap_pthread_mutex_lock(mutex);
}

REPLACE(int, pthread_cond_signal, pthread_cond_t *condition)
{
    wake_one((struct queue *)condition);
    return 0;
}

REPLACE(int, pthread_cond_broadcast, pthread_cond_t *condition)
{
    wake_all((struct queue *)condition);
    return 0;
}

REPLACE(int, pthread_cond_destroy, pthread_cond_t *condition)
{
    assert(((struct queue *)condition)->waiters == NULL);
    return 0;
}

/* ---- threads ---- */

REPLACE(int, pthread_create, pthread_t *thread, const pthread_attr_t *attributes,
        void *(*run)(void *), void *argument)
{
    (void)attributes;
    *thread = (pthread_t)fiber_start(process_self(), "thread", run, argument);
    return 0;
}

REPLACE(int, pthread_join, pthread_t thread, void **result)
{
    assert(result == NULL);
    fiber_join((struct fiber *)thread);
    return 0;
}

REPLACE(pthread_t, pthread_self, void)
{
    return (pthread_t)fiber_self();
}

REPLACE(int, pthread_detach, pthread_t thread)
{
    (void)thread;
    return 0;
}

REPLACE(struct expansions *, expansions_of_thread, void)
{
    return &fiber_self()->expansions;
}

REPLACE(struct store_thread *, store_thread, void)
{
    return &fiber_self()->store;
}

REPLACE(void, thread_set_name, const char *name)
{
    fiber_self()->name = name;
}

REPLACE(void, thread_set_computing, bool background)
{
    (void)background;
    fiber_self()->is_background = true;
}

REPLACE(void, thread_set_urgent, void)
{
}

REPLACE(void, thread_set_punctual, void)
{
}
