#include "node/requests/client/read_ahead.h"

#include "base/limits.h"
#include "base/list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/client/large_request.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/unread.h"

#include <errno.h>
#include <stdlib.h>

#define MEMORY_SHARE 4    /* all clients together may use 1/4 of --memory */
#define FULL_WAIT_MS 5000 /* a client that has only paused reads again by then */

#define TOO_LONG_ERROR                                                                             \
    "ERR the pipeline is too long: read replies before sending more. This command and the later "  \
    "ones were not executed"

/* Exists while the client is not reading, and until the input that was read ahead is parsed. */
struct read_ahead {
    struct connection *connection;
    ev_io reader;
    uint64_t counted; /* bytes in the ledger */
    /* Since when the limit stops reading; monotonic clock; 0 = it does not. */
    uint64_t full_since_ms;
    bool has_ended; /* the socket has no more input */
    struct read_ahead *next, *previous;
};

static void count(struct read_ahead *self, uint64_t size)
{
    struct node *node = self->connection->worker->node;
    ledger_enter(node, ACCOUNT_READ_AHEAD, (int64_t)size - (int64_t)self->counted);
    if (size > self->counted) {
        ledger_grow(node, size - self->counted);
    }
    self->counted = size;
    atomic_store_explicit(&self->connection->session.read_ahead_bytes, size, memory_order_relaxed);
}

/* True if the client may be waiting for the node, while the node waits for the client. */
static bool may_be_deadlocked(const struct connection *connection)
{
    return !connection->transport.reading && !connection->half_closed &&
           unread_has_stopped(connection);
}

static bool has_room(const struct read_ahead *self)
{
    const struct session *session = &self->connection->session;
    const struct node *node = self->connection->worker->node;
    const uint64_t limit = ledger_mark(node, MARK_LIMIT);
    return session->close_after_reply || /* its input is dropped */
           (!session->anonymous && self->counted < CONNECTION_INPUT_MAX &&
            (limit == 0 ||
             ledger_balance(&node->ledger, ACCOUNT_READ_AHEAD) < limit / MEMORY_SHARE) &&
            !ledger_is_under_pressure(&node->ledger));
}

static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
    (void)events;
    struct read_ahead *self = watcher->data;
    struct connection *connection = self->connection;
    struct transport *transport = &connection->transport;
    if (!may_be_deadlocked(connection)) {
        ev_io_stop(loop, watcher);
        return;
    }
    const ssize_t got = has_room(self) ? transport_read_ahead(transport) : -ENOMEM;
    if (connection->session.close_after_reply) {
        transport_drop_ahead(transport);
    }
    count(self, transport->ahead_size);
    if (got == -ENOMEM) {
        self->full_since_ms = clock_monotonic_ms();
        ev_io_stop(loop, watcher);
    } else if (got <= 0 && got != -EAGAIN) {
        self->has_ended = true; /* the transport sees the end too, after the saved input */
        ev_io_stop(loop, watcher);
    }
}

static void begin(struct connection *connection)
{
    struct read_ahead *self = calloc(1, sizeof(*self));
    if (self == NULL) {
        return; /* the next tick tries again */
    }
    self->connection = connection;
    ev_io_init(&self->reader, on_readable, connection->transport.fd, EV_READ);
    self->reader.data = self;
    connection->read_ahead = self;
    LIST_APPEND(connection->worker->reading_ahead, self, next, previous);
}

void read_ahead_forget(struct connection *connection)
{
    struct read_ahead *self = connection->read_ahead;
    if (self != NULL) {
        ev_io_stop(connection->worker->loop, &self->reader);
        count(self, 0);
        LIST_REMOVE(connection->worker->reading_ahead, self, next, previous);
        connection->read_ahead = NULL;
        free(self);
    }
}

static void refuse_pipeline(struct connection *connection)
{
    log_warning(&connection->worker->node->log,
                "%s leaves %zu bytes unread, and has sent more commands than can wait (%zu bytes): "
                "closing it",
                connection->session.address, buf_size(&connection->out),
                connection->transport.ahead_size);
    large_request_refuse_and_close(connection, TOO_LONG_ERROR);
    transport_drop_ahead(&connection->transport);
    connection_want_flush(connection);
}

static void look_at(struct read_ahead *self, uint64_t now_ms)
{
    struct connection *connection = self->connection;
    struct ev_loop *loop = connection->worker->loop;
    count(self, connection->transport.ahead_size);
    if (!may_be_deadlocked(connection) || self->has_ended) {
        ev_io_stop(loop, &self->reader);
        self->full_since_ms = 0;
        if (self->counted == 0 && !may_be_deadlocked(connection)) {
            read_ahead_forget(connection);
        }
    } else if (self->full_since_ms == 0 || has_room(self)) {
        self->full_since_ms = 0;
        ev_io_start(loop, &self->reader);
    } else if (now_ms >= self->full_since_ms + FULL_WAIT_MS && connection->blocked == NULL &&
               transport_has_input(&connection->transport)) {
        refuse_pipeline(connection);
    }
}

void read_ahead_tick(struct worker *worker, uint64_t now_ms)
{
    for (struct connection *at = worker->unread; at != NULL; at = at->unread_next) {
        if (at->read_ahead == NULL && may_be_deadlocked(at)) {
            begin(at);
        }
    }
    for (struct read_ahead *at = worker->reading_ahead, *next; at != NULL; at = next) {
        next = at->next;
        look_at(at, now_ms);
    }
}
