#include "bench/torc_bench/late_replies.h"

#include "base/error.h"
#include "bench/torc_bench/check.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define AWAIT_S 3.0

static struct worker *worker_of(const struct connection *connection)
{
    return ((struct client *)connection->owner)->worker;
}

static bool is_write(const struct operation *operation)
{
    return operation->kind == OPERATION_SET && !operation->silent;
}

static bool has_write(const struct connection *connection)
{
    for (size_t i = 0; i < connection->count; i++) {
        if (is_write(connection_operation(connection, i))) {
            return true;
        }
    }
    return false;
}

static void close_kept(struct connection *connection)
{
    struct late_replies *late = &worker_of(connection)->late;
    size_t index = 0;
    while (late->connections[index] != connection) {
        index++;
        assert(index < late->count);
    }
    late->count--;
    memmove(&late->connections[index], &late->connections[index + 1],
            (late->count - index) * sizeof(late->connections[0]));
    connection_destroy(connection);
}

static void on_reply(struct connection *connection, const struct operation *operation,
                     const struct reply *reply)
{
    if (is_write(operation) && reply->kind != REPLY_ERROR) {
        check_take_late_reply(worker_of(connection), operation);
    }
}

static void on_replies_end(struct connection *connection)
{
    if (!has_write(connection)) {
        close_kept(connection);
    }
}

/* The operation has failed already, when its client gave up. */
static void on_lost(struct connection *connection, const struct operation *operation)
{
    (void)connection;
    (void)operation;
}

static void on_down(struct connection *connection, const char *reason, bool was_up)
{
    (void)reason;
    (void)was_up;
    close_kept(connection);
}

int late_replies_init(struct worker *worker)
{
    /* A kept connection is never opened again, so it has no `up` and no `retry`. */
    static const struct connection_events events = {
        .item = check_take_item,
        .reply = on_reply,
        .replies_end = on_replies_end,
        .lost = on_lost,
        .down = on_down,
    };
    struct late_replies *late = &worker->late;
    late->context = worker->context;
    late->context.events = &events;
    late->capacity = worker->run->late_connections_max / worker->run->options->threads;
    if (late->capacity == 0) {
        return TORC_OK;
    }
    late->connections = calloc(late->capacity, sizeof(late->connections[0]));
    return late->connections != NULL ? TORC_OK : TORC_ENOMEM;
}

void late_replies_deinit(struct worker *worker)
{
    for (size_t i = 0; i < worker->late.count; i++) {
        connection_destroy(worker->late.connections[i]);
    }
    free(worker->late.connections);
}

struct connection *late_replies_keep(struct worker *worker, struct connection *connection)
{
    struct late_replies *late = &worker->late;
    if (late->capacity == 0 || connection->state != CONNECTION_UP || !has_write(connection)) {
        return connection;
    }
    struct connection *successor = connection_set_aside(connection, &late->context);
    if (successor == NULL) {
        return connection;
    }
    if (late->count == late->capacity) {
        close_kept(late->connections[0]);
    }
    late->connections[late->count++] = connection;
    return successor;
}

void late_replies_make_room(struct worker *worker, const char *error)
{
    if (worker->late.count > 0 && (strstr(error, "max number of clients") != NULL ||
                                   strstr(error, "Too many open connections") != NULL)) {
        close_kept(worker->late.connections[0]);
    }
}

static bool is_any_awaited(const struct worker *worker)
{
    for (size_t i = 0; i < worker->late.count; i++) {
        const struct connection *connection = worker->late.connections[i];
        for (size_t j = 0; j < connection->count; j++) {
            const struct operation *operation = connection_operation(connection, j);
            if (is_write(operation) && check_is_unjudged(worker, operation)) {
                return true;
            }
        }
    }
    return false;
}

static void on_wait_over(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    (void)watcher;
    (void)revents;
    ev_break(loop, EVBREAK_ALL);
}

void late_replies_await(struct worker *worker)
{
    ev_timer limit;
    ev_timer_init(&limit, on_wait_over, AWAIT_S, 0.0);
    ev_timer_start(worker->loop, &limit);
    ev_run(worker->loop, EVRUN_NOWAIT);
    while (ev_is_active(&limit) && is_any_awaited(worker)) {
        ev_run(worker->loop, EVRUN_ONCE);
    }
    ev_timer_stop(worker->loop, &limit);
}
