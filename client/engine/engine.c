#include "client/engine/engine.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/outcome.h"
#include "client/engine/subscription.h"

#include <assert.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

static bool watch_counter(const struct torc *handle, int fd, void *tag)
{
    struct epoll_event event = {.events = EPOLLIN, .data = {.ptr = tag}};
    return fd >= 0 && epoll_ctl(handle->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

void engine_claim_loop_fd(struct torc *handle)
{
    if (!handle->callbacks.loop_is_lost || handle->has_claimed_loop_fd || handle->epoll_fd >= 0) {
        return;
    }
    int fd = epoll_create1(EPOLL_CLOEXEC);
    if (fd >= 0 && fd != handle->loop_fd) {
        /* Unlike dup2, this cannot close a file of the program. */
        const int copy = fcntl(fd, F_DUPFD_CLOEXEC, handle->loop_fd);
        close(fd);
        fd = copy;
    }
    handle->has_claimed_loop_fd = fd == handle->loop_fd;
    if (fd >= 0 && !handle->has_claimed_loop_fd) {
        close(fd);
    }
}

int engine_open(struct torc *handle)
{
    if (handle->epoll_fd >= 0) {
        return TORC_OK;
    }
    engine_claim_loop_fd(handle);
    handle->epoll_fd = handle->has_claimed_loop_fd ? handle->loop_fd : epoll_create1(EPOLL_CLOEXEC);
    handle->has_claimed_loop_fd = false;
    handle->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    handle->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (handle->epoll_fd < 0 || !watch_counter(handle, handle->event_fd, &handle->event_fd) ||
        !watch_counter(handle, handle->timer_fd, &handle->timer_fd) ||
        idempotent_writes_init(&handle->idempotent_writes) != TORC_OK) {
        engine_close(handle);
        return TORC_EIO;
    }
    return TORC_OK;
}

void engine_close(struct torc *handle)
{
    const int descriptors[] = {handle->timer_fd, handle->event_fd, handle->epoll_fd,
                               handle->has_claimed_loop_fd ? handle->loop_fd : -1};
    handle->has_claimed_loop_fd = false;
    for (size_t i = 0; i < sizeof(descriptors) / sizeof(descriptors[0]); i++) {
        if (descriptors[i] >= 0) {
            close(descriptors[i]);
        }
    }
    handle->epoll_fd = handle->event_fd = handle->timer_fd = -1;
    handle->due_ms = handle->timer_fd_ms = UINT64_MAX;
}

void engine_wake(struct torc *handle)
{
    if (handle->polling || handle->callbacks.external) {
        const uint64_t one = 1;
        (void)!write(handle->event_fd, &one, sizeof(one));
    }
}

/* Sets timer_fd, which wakes the thread that polls, or the program's loop. It is set once in some
 * seconds, while a timeout of epoll_wait would be set with each call. */
static void arm(struct torc *handle)
{
    struct itimerspec when = {0};
    if (handle->timer_fd_ms == handle->due_ms) {
        return;
    }
    handle->timer_fd_ms = handle->due_ms;
    if (handle->due_ms != UINT64_MAX) {
        /* Set it a little later, because the clock of deadlines is a little behind. */
        const uint64_t when_ms = handle->due_ms + TIMER_GRAIN_MS;
        when.it_value.tv_sec = (time_t)(when_ms / 1000);
        when.it_value.tv_nsec = (long)(when_ms % 1000) * 1000000;
    }
    (void)timerfd_settime(handle->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
}

void engine_schedule(struct torc *handle, uint64_t due_ms)
{
    if (due_ms < handle->due_ms) {
        handle->due_ms = due_ms;
        arm(handle);
    }
}

/* ------------------------------------------------------------------------ submit and complete */

int engine_submit(struct torc *handle, struct call *call)
{
    const bool of_program = call->target == NULL && !call->long_lived;
    if (of_program && (handle->outstanding >= handle->options.outstanding_max ||
                       handle->outstanding_bytes > OUTSTANDING_SIZE_MAX)) {
        call_set_error(call, TORC_EOVERLOAD, NULL, "too many commands are waiting for an answer");
        return TORC_EOVERLOAD;
    }
    handle->is_shared = handle->is_shared || (of_program && handle->has_leader);
    call->sequence = ++handle->sequence;
    call_retain(call);
    call->in_engine = true;
    call->attempt_deadline_ms = UINT64_MAX;
    LIST_APPEND(handle->live, call, live_next, live_previous);
    handle->outstanding++;
    handle->outstanding_bytes += call->size;
    handle->callbacks.awaited += call->callback != NULL;
    handle->callbacks.long_lived += call->long_lived || call->of_future;
    if (TORC_UNLIKELY(handle->epoll_fd < 0) && engine_open(handle) != TORC_OK) {
        engine_fail(handle, call, TORC_EIO, NULL,
                    "there is no descriptor for the handle after the fork");
        return TORC_OK;
    }
    engine_schedule(handle, call->deadline_ms);
    if (TORC_UNLIKELY(call->optional)) {
        outage_watch(handle, call);
    }
    if (TORC_UNLIKELY(handle->view_watch.due_ms == 0) && call->target == NULL) {
        view_watch_start(handle);
    }
    if (TORC_UNLIKELY(topology_groups(handle->routing.topology) != NULL) && of_program) {
        call->routed = false; /* routed outside the lock, without the key groups */
    }
    if (!call->route.readonly) {
        own_writes_submitted(handle, call);
    }
    if (call->due_ms == 0) {
        dispatch_in_order(handle, call);
    } else {
        engine_delay(handle, call, call->due_ms);
    }
    return TORC_OK;
}

void engine_delay(struct torc *handle, struct call *call, uint64_t due_ms)
{
    call->place = CALL_DELAYED;
    call->due_ms = due_ms;
    call_list_append(&handle->delayed, call);
    engine_schedule(handle, due_ms);
}

void engine_complete(struct torc *handle, struct call *call)
{
    assert(!call->completed);
    call->completed = true;
    idempotent_write_end(handle, call);
    group_order_completed(handle, call);
    read_order_completed(handle, call);
    if (TORC_UNLIKELY(call->optional) && !handle->closing) {
        outage_note(handle, call);
    }
    if (TORC_UNLIKELY(call->maybe_executed)) {
        call_report_maybe_executed(call);
    }
    if (!call->route.readonly) {
        own_writes_completed(handle, call);
    }
    LIST_REMOVE(handle->live, call, live_next, live_previous);
    handle->outstanding--;
    handle->outstanding_bytes -= call->size;
    /* A thread that polls completes no calls, so this is another thread, which has found a broken
     * connection. The call may be the one that the polling thread waits for: wake it. */
    if (handle->polling) {
        engine_wake(handle);
    }
    handle->callbacks.awaited -= call->callback != NULL;
    handle->callbacks.long_lived -= call->long_lived || call->of_future;
    if (call->on_complete != NULL) {
        call->on_complete(handle, call);
    } else if (call->callback != NULL) {
        call_retain(call);
        callbacks_enqueue(handle, &call->delivery);
    } else if (call->waiter != NULL) {
        waiter_call_done(handle, call->waiter);
    }
    call_release_if_done(call);
}

void engine_fail(struct torc *handle, struct call *call, int error, const struct endpoint *endpoint,
                 const char *reason)
{
    call_set_error(call, error, endpoint, reason);
    slot_order_returned(handle, call, SLOT_ORDER_NOT_EXECUTED);
    engine_complete(handle, call);
}

/* -------------------------------------------------------------------------------------- writing */

static void flush_one(struct torc *handle, struct connection *connection)
{
    connection_flush(handle, connection);
    outcome_connection_failed(handle, connection);
}

/* Sends what has been submitted, unless a batch of blocking calls is being gathered. */
static void flush_unless_gathering(struct torc *handle)
{
    if (handle->group_order.waiting.count > 0) {
        group_order_release(handle);
    }
    if (handle->read_order.due != NULL) {
        read_order_release(handle);
    }
    while (handle->flush_first != NULL && !handle->gather.active) {
        struct connection *connection = handle->flush_first;
        handle->flush_first = connection->flush_next;
        connection->flush_scheduled = false;
        flush_one(handle, connection);
    }
}

void engine_flush_now(struct torc *handle)
{
    handle->gather.active = false;
    flush_unless_gathering(handle);
}

void engine_flush_gathered(struct torc *handle)
{
    struct gather *gather = &handle->gather;
    if (gather->active) {
        gather->expected--;
        if (gather->expected > 0) {
            return;
        }
        gather->active = false;
        gather->penalty = 0;
    } else if (gather->answered >= GATHER_CALLS_MIN && !handle->has_leader) {
        /* The caller becomes the leader next, so GATHER_US are kept. */
        if (gather->skip == 0) {
            gather->expected = gather->answered - 1;
            gather->active = true;
        } else {
            gather->skip--;
        }
    }
    gather->answered = 0;
    flush_unless_gathering(handle);
}

void engine_flush_corked(struct torc *handle, struct call *call)
{
    struct connection *connection = call->connection;
    if (connection == NULL || call->place != CALL_QUEUED) {
        return;
    }
    const bool alone = connection->in_flight.count == 0 && !callbacks_is_running_here(handle);
    if (alone || connection->queue.count >= CORKED_CALLS_MAX) {
        flush_one(handle, connection);
    }
}

/* --------------------------------------------------------------------------------------- timers */

static uint64_t due_of(const struct call *call)
{
    return call->deadline_ms < call->attempt_deadline_ms ? call->deadline_ms
                                                         : call->attempt_deadline_ms;
}

static void expire_calls(struct torc *handle, uint64_t now_ms)
{
    struct call *expired = NULL;
    for (struct call *call = handle->live; call != NULL; call = call->live_next) {
        const uint64_t due_ms = due_of(call);
        if (now_ms < due_ms) {
            engine_schedule(handle, due_ms);
            continue;
        }
        call_retain(call);
        call->expired_next = expired;
        expired = call;
    }
    while (expired != NULL) {
        struct call *call = expired;
        expired = call->expired_next;
        if (!call->completed) {
            outcome_timed_out(handle, call, now_ms);
        }
        if (!call->completed) {
            engine_schedule(handle, due_of(call));
        }
        call_release(call);
    }
}

static void resume_delayed(struct torc *handle, uint64_t now_ms)
{
    struct call_list due = {0};
    for (struct call *call = handle->delayed.first, *next; call != NULL; call = next) {
        next = call->next;
        if (now_ms < call->due_ms) {
            engine_schedule(handle, call->due_ms);
            continue;
        }
        call_list_remove(&handle->delayed, call);
        call_list_append(&due, call);
    }
    for (struct call *call; (call = call_list_take(&due)) != NULL;) {
        call->place = CALL_NOWHERE;
        dispatch(handle, call);
    }
}

static void advance_connections(struct torc *handle)
{
    for (size_t i = 0; i < handle->nodes.count; i++) {
        struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            struct connection *connection = node->connections[j];
            if (connection->state == CONNECTION_RESOLVING ||
                connection->state == CONNECTION_CONNECTING) {
                connection_advance(handle, connection);
                outcome_connection_failed(handle, connection);
                if (connection->state == CONNECTION_OPEN) {
                    dispatch_schedule_flush(handle, connection);
                } else if (connection->state != CONNECTION_CLOSED) {
                    engine_schedule(handle, connection_due_ms(connection));
                }
            }
        }
    }
}

static void run_timers(struct torc *handle, uint64_t now_ms)
{
    handle->due_ms = UINT64_MAX;
    expire_calls(handle, now_ms);
    resume_delayed(handle, now_ms);
    slot_order_run(handle, now_ms);
    advance_connections(handle);
    outage_run(handle, now_ms);
    discovery_run(handle, now_ms);
    view_watch_run(handle, now_ms);
    subscriptions_run(handle, now_ms);
    near_cache_run(handle, now_ms);
    if (handle->due_ms < now_ms + TIMER_GRAIN_MS) {
        handle->due_ms = now_ms + TIMER_GRAIN_MS;
    }
    arm(handle);
}

/* Nodes are kept if they are in the topology, or still in use. */
static bool is_kept(const void *context, const struct node *node)
{
    const struct torc *handle = context;
    for (size_t i = 0; i < node->connection_count; i++) {
        const struct connection *connection = node->connections[i];
        if (connection->queue.count > 0 || connection->in_flight.count > 0 ||
            connection->flush_scheduled || connection->flushing || connection->receiving ||
            connection->failed) {
            return true;
        }
    }
    if (node->use == NODE_TRACKED && node->connections[0]->state != CONNECTION_CLOSED) {
        return true;
    }
    return topology_has_endpoint(handle->routing.topology, &node->endpoint);
}

static void trim_nodes(struct torc *handle)
{
    /* A call with an ASK or a target node points at it. Try again later, unless the call is on a
     * connection, for which is_kept keeps the node. */
    handle->trim_nodes = false;
    for (const struct call *call = handle->live; call != NULL; call = call->live_next) {
        const bool on_connection = call->place == CALL_QUEUED || call->place == CALL_IN_FLIGHT;
        if (!on_connection && (call->ask_target != NULL || call->target != NULL)) {
            handle->trim_nodes = true;
            return;
        }
    }
    nodes_trim(&handle->nodes, is_kept, handle);
}

/* -------------------------------------------------------------------------------------- reading */

static void receive(struct torc *handle, struct connection *connection, bool waits)
{
    redisReply *replies[REPLIES_AT_ONCE];
    char text[CONNECTION_ERROR_SIZE];
    bool more;
    connection->receiving = true;
    do {
        size_t count;
        handle_unlock_briefly(handle);
        const int result =
            connection_receive(handle, connection, waits, replies, &count, &more, text);
        waits = false;
        handle_relock(handle);
        if (count > 0) {
            connection->received_ms = clock_now_ms();
        }
        for (size_t i = 0; i < count; i++) {
            outcome_reply_received(handle, connection, replies[i]);
        }
        if (result != TORC_OK) {
            connection_fail(connection, result, text);
        }
    } while (more && !connection->failed);
    connection->receiving = false;
    outcome_connection_failed(handle, connection);
}

static void drain_counter(int fd)
{
    uint64_t count;
    (void)!read(fd, &count, sizeof(count));
}

static void take_event(struct torc *handle, const struct epoll_event *event)
{
    if (event->data.ptr == &handle->event_fd) {
        drain_counter(handle->event_fd);
        advance_connections(handle);
        discovery_wake(handle);
        return;
    }
    if (event->data.ptr == &handle->timer_fd) {
        /* The clock of deadlines may not have reached the time yet: set the timer again. */
        drain_counter(handle->timer_fd);
        handle->timer_fd_ms = UINT64_MAX;
        arm(handle);
        return;
    }
    struct connection *connection = event->data.ptr;
    if (connection->state == CONNECTION_CONNECTING) {
        connection_advance(handle, connection);
        outcome_connection_failed(handle, connection);
        if (connection->state == CONNECTION_OPEN) {
            dispatch_schedule_flush(handle, connection);
        }
        return;
    }
    if (connection->state != CONNECTION_OPEN || connection->failed) {
        return;
    }
    if ((event->events & EPOLLOUT) != 0) {
        connection->socket_full = false;
        dispatch_schedule_flush(handle, connection);
    }
    if ((event->events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) {
        receive(handle, connection, false);
    }
}

/* Waits until until_ms at most. UINT64_MAX: until an event or timer_fd. */
static int poll_until(struct torc *handle, struct epoll_event *events, uint64_t until_ms)
{
    uint64_t left_ms = 0;
    if (until_ms == UINT64_MAX) {
        return epoll_wait(handle->epoll_fd, events, EVENTS_AT_ONCE, -1);
    }
    if (until_ms > 0) {
        const uint64_t now_ms = clock_now_ms();
        left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
    }
    return epoll_wait(handle->epoll_fd, events, EVENTS_AT_ONCE,
                      left_ms > INT_MAX ? INT_MAX : (int)left_ms);
}

static int poll_gathering(struct torc *handle, struct epoll_event *events)
{
    const struct timespec timeout = {.tv_nsec = GATHER_US * 1000};
    /* By number, because glibc has a function for it only since 2.35. */
    return (int)syscall(SYS_epoll_pwait2, handle->epoll_fd, events, EVENTS_AT_ONCE, &timeout, NULL,
                        (size_t)0);
}

/* Not all expected calls came in time, or there was another event. */
static void end_gathering(struct torc *handle)
{
    struct gather *gather = &handle->gather;
    gather->active = false;
    gather->penalty =
        gather->penalty < GATHER_SKIPS_MAX ? 2 * gather->penalty + 1 : gather->penalty;
    gather->skip = gather->penalty;
}

/* Reads what has arrived, without waiting. If no thread has run the engine for a while, replies
 * that came in time are still unread when their deadlines have passed. */
static void catch_up(struct torc *handle)
{
    struct epoll_event events[EVENTS_AT_ONCE];
    int count = EVENTS_AT_ONCE;
    for (unsigned round = 0; count == EVENTS_AT_ONCE && round < CATCH_UP_ROUNDS_MAX; round++) {
        count = poll_until(handle, events, 0);
        for (int i = 0; i < count; i++) {
            take_event(handle, &events[i]);
        }
    }
}

/* The only connection from which anything is expected, or NULL. To wait in its recv saves a call of
 * epoll_wait, but nothing else can end that wait. So it is short, happens once for each call, and
 * never again after two threads have used the handle at the same time. */
static struct connection *find_lone_connection(const struct torc *handle)
{
    const struct call *call = handle->live;
    if (handle->is_shared || handle->tls != NULL || handle->awaited_sequence == handle->sequence ||
        handle->callbacks.long_lived > 0 || handle->callbacks.awaited > 0 || call == NULL ||
        call->place != CALL_IN_FLIGHT) {
        return NULL;
    }
    struct connection *connection = call->connection;
    const bool has_sent_all =
        connection->in_flight.count == handle->outstanding && connection->sending == NULL;
    return has_sent_all && !connection->failed ? connection : NULL;
}

void engine_step(struct torc *handle, const struct waiter *waiter, uint64_t until_ms)
{
    struct epoll_event events[EVENTS_AT_ONCE];
    assert(handle->has_leader);
    const uint64_t now_ms = clock_now_ms();
    const bool timers_are_due = now_ms >= handle->due_ms;
    if (timers_are_due) {
        catch_up(handle);
        run_timers(handle, now_ms);
    }
    if (handle->trim_nodes) {
        trim_nodes(handle);
    }
    flush_unless_gathering(handle);
    const bool may_go_on =
        waiter != NULL ? waiter->remaining == 0 : callbacks_thread_has_work(handle);
    if (timers_are_due || may_go_on) {
        return;
    }
    struct connection *lone = until_ms == UINT64_MAX ? find_lone_connection(handle) : NULL;
    if (lone != NULL) {
        handle->awaited_sequence = handle->sequence;
        receive(handle, lone, true);
        flush_unless_gathering(handle);
        return;
    }
    const bool gathering = handle->gather.active;
    handle->polling = true;
    handle_unlock(handle);
    const int count =
        gathering ? poll_gathering(handle, events) : poll_until(handle, events, until_ms);
    handle_lock(handle);
    handle->polling = false;
    if (gathering && handle->gather.active) {
        end_gathering(handle);
    }
    for (int i = 0; i < count; i++) {
        take_event(handle, &events[i]);
    }
    flush_unless_gathering(handle);
}

/* -------------------------------------------------------------------------------------- the end */

void engine_shutdown(struct torc *handle)
{
    handle->closing = true;
    for (size_t i = 0; i < handle->nodes.count; i++) {
        struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            struct connection *connection = node->connections[j];
            if (connection->state != CONNECTION_CLOSED) {
                connection_fail(connection, TORC_OK, "the handle was closed");
                outcome_connection_failed(handle, connection);
            }
        }
    }
    while (handle->live != NULL) {
        struct call *call = handle->live;
        call->deadline_ms = 0;
        outcome_timed_out(handle, call, UINT64_MAX);
    }
}
