#include "node/requests/machine/connection.h"

#include <assert.h>

void connection_show_blocked(struct connection *connection)
{
    assert(connection->blocked != NULL);
    atomic_store(&connection->session.blocking, SESSION_BLOCKED);
    atomic_fetch_add_explicit(&connection->worker->node->blocked_clients, 1, memory_order_relaxed);
}

enum session_blocking connection_unblock(struct connection *connection)
{
    struct worker *worker = connection->worker;
    connection->blocked = NULL;
    connection->session.halted = connection->session.close_after_reply;
    noted_keys_clear(&connection->session.awaited_keys);
    const enum session_blocking was =
        (enum session_blocking)atomic_exchange(&connection->session.blocking, SESSION_FREE);
    if (was != SESSION_FREE) {
        atomic_fetch_sub_explicit(&worker->node->blocked_clients, 1, memory_order_relaxed);
    }
    if (connection->stalled) {
        connection_want_flush(connection);
    }
    return was;
}

void connection_count_sent(struct connection *connection, size_t size)
{
    stat_add(&connection->worker->stats.bytes_out, (uint64_t)size);
    stat_add(&connection->session.bytes_out, (uint64_t)size);
    /* As in Valkey, a client that has waited long for its reply is idle only from now on. */
    atomic_store_explicit(&connection->session.last_active_ms, connection->worker->now_monotonic_ms,
                          memory_order_relaxed);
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
