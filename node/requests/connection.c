#include "node/requests/connection.h"

#include "node/core/filter.h"
#include "node/os/clock.h"
#include "node/resp/reply.h"

#include <assert.h>

#define HTTP_WARNING_PAUSE_MS 60000 /* so that nobody can fill the log */

void connection_refused(struct connection *connection, const struct command *command,
                        struct bytes error)
{
    struct worker *worker = connection->worker;
    filters_refused(worker->node, &connection->session, command);
    worker_count_errors(worker, error, 1);
    if (command != NULL && command->handler != NULL) {
        command_stats_refused(&worker->command_stats, command);
    }
}

void connection_unblock(struct connection *connection)
{
    struct worker *worker = connection->worker;
    connection->blocked = NULL;
    connection->session.halted = connection->session.close_after_reply;
    if (atomic_exchange(&connection->session.blocking, SESSION_FREE) != SESSION_FREE) {
        atomic_fetch_sub_explicit(&worker->node->blocked_clients, 1, memory_order_relaxed);
    }
    if (connection->stalled) {
        connection_want_flush(connection);
    }
}

void connection_count_sent(struct connection *connection, size_t size)
{
    stat_add(&connection->worker->stats.bytes_out, (uint64_t)size);
    stat_add(&connection->session.bytes_out, (uint64_t)size);
}

static void warn_of_http(const struct connection *connection)
{
    struct node *node = connection->worker->node;
    uint64_t now_ms = clock_monotonic_ms();
    uint64_t due_ms = atomic_load(&node->http_warning_due_ms);
    if (now_ms >= due_ms && atomic_compare_exchange_strong(&node->http_warning_due_ms, &due_ms,
                                                           now_ms + HTTP_WARNING_PAUSE_MS)) {
        log_warning(&node->log,
                    "%s sent an HTTP request to a port for Redis clients: closing it. If no person "
                    "or health check did that, a web page may be trying to run commands here",
                    connection->session.address);
    }
}

void connection_protocol_error(struct connection *connection, const char *error)
{
    struct worker *worker = connection->worker;
    struct reply_writer writer = {.out = &worker->chunk.bytes, .protocol = 2};
    reply_error(&writer, "ERR %s", error);
    stat_add(&worker->stats.protocol_errors, 1);
    session_end(&connection->session);
    connection->refused = true;
    if (error == request_error_http) {
        warn_of_http(connection);
    }
}

static_assert(REQUEST_LARGE > TRANSPORT_SHARE_MAX, "a large request never lies in shared memory");

void connection_take_request(struct connection *connection, struct buf *out)
{
    struct buf in = connection->in;
    struct bytes request = connection->large_request;
    size_t offset = (size_t)(request.data - buf_head(&in));
    connection->in = (struct buf){0};
    buf_append(&connection->in, request.data + request.size, buf_size(&in) - offset - request.size);
    buf_consume(&in, offset);
    in.end = in.start + request.size;
    buf_deinit(out);
    *out = in;
    connection->large_request = (struct bytes){NULL, 0};
}
