#include "client/engine/callbacks.h"

#include "base/error.h"
#include "client/engine/engine.h"
#include "client/engine/thread.h"

static void wake_as(struct torc *handle, enum waiter_state state)
{
    struct callbacks *callbacks = &handle->callbacks;
    callbacks->idle = false;
    callbacks->waiter.wake_as = state;
    callbacks->waiter.next = handle->to_wake;
    handle->to_wake = &callbacks->waiter;
}

/* True if a thread has to poll even if no thread waits. */
static bool is_needed(const struct callbacks *callbacks)
{
    return callbacks->awaited > 0 || callbacks->long_lived > 0;
}

void callbacks_wake(struct torc *handle)
{
    if (handle->callbacks.external) {
        if (!handle->callbacks.running && !handle->callbacks.processing) {
            engine_wake(handle);
        }
    } else if (handle->callbacks.idle) {
        wake_as(handle, WAITER_DONE);
    }
}

void callbacks_offer_lead(struct torc *handle)
{
    const struct callbacks *callbacks = &handle->callbacks;
    if (TORC_UNLIKELY(callbacks->loop_is_lost)) {
        engine_wake(handle); /* so that a loop that polls the old number calls torc_process */
    }
    const bool comes_by_itself = callbacks->stands_by && callbacks->awaited == 0;
    if (is_needed(callbacks) && callbacks->idle && !comes_by_itself && !callbacks->stopping) {
        handle->has_leader = true;
        wake_as(handle, WAITER_LEADING);
    }
}

void callbacks_stand_by(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    if (!callbacks->stands_by && !callbacks->external && callbacks->awaited == 0 &&
        callbacks_start_thread(handle) == TORC_OK) {
        callbacks->stands_by = true;
        callbacks_wake(handle);
    }
}

bool callbacks_thread_has_work(const struct torc *handle)
{
    const struct callbacks *callbacks = &handle->callbacks;
    return (callbacks->queue_first != NULL || callbacks->stopping) && callbacks->started &&
           pthread_equal(callbacks->thread, pthread_self());
}

void callbacks_enqueue(struct torc *handle, struct delivery *delivery)
{
    struct callbacks *callbacks = &handle->callbacks;
    delivery->next = NULL;
    if (callbacks->queue_last != NULL) {
        callbacks->queue_last->next = delivery;
    } else {
        callbacks->queue_first = delivery;
    }
    callbacks->queue_last = delivery;
    callbacks_wake(handle);
}

bool callbacks_is_running_here(const struct torc *handle)
{
    return handle->callbacks.running && pthread_equal(handle->callbacks.runner, pthread_self());
}

/* Callbacks that have been taken from the queue. */
struct batch {
    struct torc *handle;
    unsigned fork_count; /* a callback may fork */
    struct delivery *first;
    struct delivery *last;
    bool is_running;
};

/* After an exception, the next torc_process runs the rest. */
static void recover_from_exception(struct batch *batch)
{
    struct torc *handle = batch->handle;
    struct callbacks *callbacks = &handle->callbacks;
    if (!batch->is_running) {
        return;
    }
    handle_lock(handle);
    if (batch->first != NULL && handle->fork_count == batch->fork_count) {
        batch->last->next = callbacks->queue_first;
        callbacks->queue_last =
            callbacks->queue_first == NULL ? batch->last : callbacks->queue_last;
        callbacks->queue_first = batch->first;
    }
    callbacks->running = false;
    callbacks->processing = false;
    callbacks_wake(handle);
    handle_unlock(handle);
}

/* Lock held; released meanwhile. */
static void run_batch(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    ON_EXIT(recover_from_exception)
    struct batch batch = {handle, handle->fork_count, callbacks->queue_first, callbacks->queue_last,
                          true};
    callbacks->queue_first = NULL;
    callbacks->queue_last = NULL;
    handle_unlock(handle);
    while (batch.first != NULL && handle->fork_count == batch.fork_count) {
        struct delivery *delivery = batch.first;
        batch.first = delivery->next;
        delivery->run(handle, delivery);
    }
    batch.is_running = false;
    handle_lock(handle);
}

void callbacks_run(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    if (callbacks->queue_first == NULL || callbacks->running) {
        return;
    }
    const unsigned fork_count = handle->fork_count;
    callbacks->running = true;
    callbacks->runner = pthread_self();
    while (callbacks->queue_first != NULL && handle->fork_count == fork_count) {
        run_batch(handle);
    }
    callbacks->running = false;
    engine_flush_now(handle);
}

/* Lock held. Sleeps until it is woken. True if it is the leader then. */
static bool sleep_idle(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    callbacks->idle = true;
    callbacks->stands_by = false;
    return waiter_sleep_idle(handle, &callbacks->waiter) == WAITER_LEADING;
}

/* The same, but only as long as other threads keep becoming the leader. */
static bool stand_by(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    enum waiter_state state;
    uint64_t leads;
    callbacks->stands_by = true;
    do {
        leads = handle->leader_changes;
        callbacks->idle = true;
        state = waiter_sleep_briefly(handle, &callbacks->waiter, LOOP_STAND_BY_US);
        callbacks->idle = false;
    } while (state == WAITER_SLEEPING && handle->leader_changes != leads);
    callbacks->stands_by = false;
    return state == WAITER_LEADING;
}

/* Called by the leader. Runs one turn of the engine; true if it is still the leader. */
static bool lead(struct torc *handle)
{
    const struct callbacks *callbacks = &handle->callbacks;
    const uint64_t served = handle->blocking_answered;
    engine_step(handle, NULL, UINT64_MAX);
    if (handle->blocking_answered == served || callbacks->awaited > 0 ||
        callbacks->queue_first != NULL || callbacks->stopping) {
        return true;
    }
    leader_resign(handle);
    return stand_by(handle);
}

static void *run(void *context)
{
    struct torc *handle = context;
    struct callbacks *callbacks = &handle->callbacks;
    bool leading = false;
    handle_lock(handle);
    const unsigned fork_count = handle->fork_count; /* a child starts a thread of its own */
    while (!callbacks->stopping && handle->fork_count == fork_count) {
        if (callbacks->queue_first != NULL) {
            if (leading) {
                leader_resign(handle);
                leading = false;
            }
            callbacks_run(handle);
        } else if (callbacks->stands_by && callbacks->awaited == 0 && !leading) {
            leading = stand_by(handle);
        } else if (is_needed(callbacks) && (leading || leader_become(handle))) {
            leading = lead(handle);
        } else if (leading) {
            leader_resign(handle);
            leading = false;
        } else {
            leading = sleep_idle(handle);
        }
    }
    if (leading) {
        leader_resign(handle);
    }
    handle_unlock(handle);
    return NULL;
}

int callbacks_start_thread(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    if (callbacks->loop_is_lost) {
        return TORC_EINVAL;
    }
    if (callbacks->external || callbacks->started || callbacks->stopping) {
        return TORC_OK;
    }
    int result = thread_start(&callbacks->thread, run, handle, false);
    callbacks->started = result == TORC_OK;
    return result;
}

int callbacks_promise_thread(struct torc *handle)
{
    const int result = callbacks_start_thread(handle);
    handle->callbacks.promised = handle->callbacks.promised || result == TORC_OK;
    return result;
}

/* Lock held; released meanwhile. */
static void end_thread(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    callbacks->stopping = true;
    callbacks_wake(handle);
    engine_wake(handle);
    callbacks->external = true; /* nobody starts another one */
    handle_unlock_briefly(handle);
    (void)pthread_join(callbacks->thread, NULL);
    handle_relock(handle);
    callbacks->started = false;
    callbacks->stopping = false;
    callbacks->idle = false;
}

bool callbacks_use_loop(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    if (callbacks->external) {
        callbacks->loop_is_lost = false;
        return true;
    }
    if (callbacks->promised || callbacks_is_running_here(handle)) {
        return false;
    }
    if (callbacks->started) {
        end_thread(handle);
    }
    callbacks->external = true;
    engine_wake(handle); /* the loop takes over what the thread has left */
    return true;
}

void callbacks_stop_thread(struct torc *handle)
{
    struct callbacks *callbacks = &handle->callbacks;
    handle_lock(handle);
    const bool started = callbacks->started;
    callbacks->stopping = true;
    callbacks_wake(handle);
    engine_wake(handle);
    handle_unlock(handle);
    if (started) {
        (void)pthread_join(callbacks->thread, NULL);
    }
}
