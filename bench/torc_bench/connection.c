#include "bench/torc_bench/connection.h"

#include "base/error.h"
#include "bench/torc_bench/clock.h"

#include <assert.h>
#include <errno.h>
#include <math.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_TIMEOUT_S 2.0
#define HANDSHAKE_TIMEOUT_S 20.0    /* thousands of clients begin theirs at once */
#define SILENCE_TIMEOUT_S 5.0       /* sent bytes that the peer's kernel does not confirm */
#define OUTPUT_KEEP_SIZE (1u << 20) /* capacity kept after a connection broke */
#define RING_CAPACITY_MIN 16

static const char *error_text(int error_number)
{
    const char *text = strerrordesc_np(error_number);
    return text != NULL ? text : "unknown error";
}

static struct operation ring_pop(struct connection *connection)
{
    assert(connection->count > 0);
    struct operation operation = connection->ring[connection->head];
    connection->head = (connection->head + 1) & (connection->capacity - 1);
    connection->count--;
    return operation;
}

static int ring_grow(struct connection *connection)
{
    size_t capacity = connection->capacity > 0 ? connection->capacity * 2 : RING_CAPACITY_MIN;
    struct operation *ring = calloc(capacity, sizeof(ring[0]));
    if (ring == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < connection->count; i++) {
        ring[i] = connection->ring[(connection->head + i) & (connection->capacity - 1)];
    }
    free(connection->ring);
    connection->ring = ring;
    connection->capacity = capacity;
    connection->head = 0;
    return TORC_OK;
}

int connection_push(struct connection *connection, const struct operation *operation)
{
    if (connection->count == connection->capacity && ring_grow(connection) != TORC_OK) {
        return TORC_ENOMEM;
    }
    size_t at = (connection->head + connection->count) & (connection->capacity - 1);
    connection->ring[at] = *operation;
    connection->count++;
    return TORC_OK;
}

const struct operation *connection_operation(const struct connection *connection, size_t index)
{
    assert(index < connection->count);
    return &connection->ring[(connection->head + index) & (connection->capacity - 1)];
}

bool connection_waits_for(const struct connection *connection, enum operation_kind kind,
                          uint64_t hash)
{
    for (size_t i = 0; i < connection->count; i++) {
        const struct operation *operation = connection_operation(connection, i);
        if (operation->hash == hash && operation->kind == kind && !operation->silent) {
            return true;
        }
    }
    return false;
}

static void close_socket(struct connection *connection)
{
    struct ev_loop *loop = connection->context->loop;
    ev_io_stop(loop, &connection->readable);
    ev_io_stop(loop, &connection->writable);
    ev_timer_stop(loop, &connection->timer);
    client_tls_destroy(connection->tls);
    connection->tls = NULL;
    if (connection->fd >= 0) {
        (void)close(connection->fd);
        connection->fd = -1;
    }
    connection->state = CONNECTION_CLOSED;
}

/* Closes the socket, and loses everything that waits. */
static void lose_all(struct connection *connection)
{
    close_socket(connection);
    buf_reset(&connection->out, OUTPUT_KEEP_SIZE);
    connection->earlier.kind = REPLY_VALUE;
    reply_reader_deinit(&connection->reader); /* connection_open makes a new one */
    while (connection->count > 0) {
        struct operation operation = ring_pop(connection);
        connection->context->events->lost(connection, &operation);
    }
    connection->may_have_sent = false;
}

static void break_down(struct connection *connection, const char *reason)
{
    bool was_up = connection->state == CONNECTION_UP;
    lose_all(connection);
    connection->context->events->down(connection, reason, was_up);
}

void connection_abandon(struct connection *connection)
{
    connection->abandoned = true;
    lose_all(connection);
}

/* A limit of the connection must not end an operation before its client's timeout does. */
static double at_least_timeout(const struct connection *connection, double seconds)
{
    return fmax(seconds, 2 * connection->context->timeout_ms / 1e3);
}

/* After a failed send, receive or handshake. */
static void break_down_by_error(struct connection *connection)
{
    (void)snprintf(connection->refusal, sizeof(connection->refusal), "%s",
                   connection->tls != NULL ? client_tls_failure(connection->tls)
                                           : error_text(errno));
    break_down(connection, connection->refusal);
}

static void set_timer(struct connection *connection, double seconds)
{
    ev_timer_stop(connection->context->loop, &connection->timer);
    ev_timer_set(&connection->timer, seconds, 0.0);
    ev_timer_start(connection->context->loop, &connection->timer);
}

static void become_up(struct connection *connection)
{
    struct ev_loop *loop = connection->context->loop;
    ev_timer_stop(loop, &connection->timer);
    ev_io_stop(loop, &connection->writable);
    connection->state = CONNECTION_UP;
    connection->attempts = 0;
    connection->may_have_sent = true;
    connection->context->events->up(connection);
    connection->ever_up = true;
    ev_io_start(loop, &connection->readable);
    connection_flush(connection);
}

void connection_flush(struct connection *connection)
{
    struct connection_context *context = connection->context;
    struct buf *out = &connection->out;
    connection->dirty = false;
    if (connection->state != CONNECTION_UP || buf_size(out) == 0 ||
        ev_is_active(&connection->writable)) {
        return;
    }
    if (out->failed) {
        break_down(connection, "out of memory");
        return;
    }
    ssize_t size = client_tls_send_bytes(connection->tls, connection->fd, buf_bytes(out));
    if (size < 0 && errno != EAGAIN && errno != EINTR) {
        break_down_by_error(connection);
        return;
    }
    if (size > 0) {
        context->stats->bytes_out += (uint64_t)size;
        buf_consume(out, (size_t)size);
    }
    if (buf_size(out) > 0) {
        ev_io_start(context->loop, &connection->writable);
    }
}

static void wait_for(struct connection *connection, ev_io *watcher)
{
    ev_io_stop(connection->context->loop, &connection->readable);
    ev_io_stop(connection->context->loop, &connection->writable);
    ev_io_start(connection->context->loop, watcher);
}

/* The login is no part of what is measured, so the connection is up only after it. */
static void log_in(struct connection *connection)
{
    struct buf request = {0};
    if (connection->context->credentials->password == NULL) {
        become_up(connection);
        return;
    }
    connection->state = CONNECTION_LOGIN;
    wait_for(connection, &connection->readable);
    credentials_write_auth(connection->context->credentials, &request);
    /* A new socket has room for all of it. */
    if (request.failed ||
        client_tls_send_bytes(connection->tls, connection->fd, buf_bytes(&request)) !=
            (ssize_t)buf_size(&request)) {
        break_down_by_error(connection);
    }
    buf_deinit(&request);
}

static void advance_handshake(struct connection *connection)
{
    switch (client_tls_handshake(connection->tls)) {
    case HANDSHAKE_DONE: log_in(connection); break;
    case HANDSHAKE_READS: wait_for(connection, &connection->readable); break;
    case HANDSHAKE_WRITES: wait_for(connection, &connection->writable); break;
    case HANDSHAKE_FAILED: break_down_by_error(connection); break;
    }
}

static void on_connected(struct connection *connection)
{
    const struct client_tls_context *tls = connection->context->credentials->tls;
    if (tls == NULL) {
        log_in(connection);
        return;
    }
    connection->tls = client_tls_create(tls, connection->fd, connection->address.host);
    if (connection->tls == NULL) {
        break_down(connection, "out of memory");
        return;
    }
    connection->state = CONNECTION_HANDSHAKE;
    set_timer(connection, at_least_timeout(connection, HANDSHAKE_TIMEOUT_S));
    advance_handshake(connection);
}

static void on_writable(struct ev_loop *loop, ev_io *watcher, int revents)
{
    struct connection *connection = watcher->data;
    (void)revents;
    connection->context->now_ns = clock_now_ns();
    if (connection->state == CONNECTION_UP) {
        ev_io_stop(loop, watcher);
        connection_flush(connection);
        return;
    }
    if (connection->state == CONNECTION_HANDSHAKE) {
        advance_handshake(connection);
        return;
    }
    int error_number = 0;
    socklen_t size = sizeof(error_number);
    if (getsockopt(connection->fd, SOL_SOCKET, SO_ERROR, &error_number, &size) != 0) {
        error_number = errno;
    }
    if (error_number != 0) {
        break_down(connection, error_text(error_number));
        return;
    }
    on_connected(connection);
}

/* Keeps the text of an error that answers no request. */
static int refuse(struct connection *connection, const struct reply *reply)
{
    if (reply->kind != REPLY_ERROR) {
        return TORC_EPROTOCOL;
    }
    (void)snprintf(connection->refusal, sizeof(connection->refusal), "%s", reply->error);
    return TORC_EREPLY;
}

static const char *on_item(void *owner, const struct reply_item *item)
{
    struct connection *connection = owner;
    if (connection->state != CONNECTION_UP || connection->count == 0) {
        return NULL;
    }
    /* A copy, since pushing an operation may move the ring. */
    const struct operation operation = connection->ring[connection->head];
    return operation.silent ? NULL
                            : connection->context->events->item(connection, &operation, item);
}

struct operation *connection_oldest(struct connection *connection)
{
    assert(connection->count > 0);
    return &connection->ring[connection->head];
}

/* Hands out all whole replies in what was fed. 0, TORC_EPROTOCOL, TORC_EREPLY. */
static int take_replies(struct connection *connection)
{
    const struct connection_events *events = connection->context->events;
    for (;;) {
        const struct reply *reply = NULL;
        if (reply_reader_next(&connection->reader, &reply) != TORC_OK) {
            return TORC_EPROTOCOL;
        }
        if (reply == NULL) {
            return TORC_OK;
        }
        if (connection->count == 0) {
            /* Nobody asked: a server that is full, say, sends an error and hangs up. */
            return refuse(connection, reply);
        }
        if (connection->earlier.kind == REPLY_ERROR) {
            reply = &connection->earlier;
        }
        if (connection->ring[connection->head].earlier_replies > 0) {
            connection->ring[connection->head].earlier_replies--;
            connection->earlier = *reply;
            continue;
        }
        struct operation operation = ring_pop(connection);
        if (!operation.silent) {
            events->reply(connection, &operation, reply);
        }
        connection->earlier.kind = REPLY_VALUE;
    }
}

static void read_login_reply(struct connection *connection, struct bytes bytes)
{
    const struct reply *reply = NULL;
    if (reply_reader_feed(&connection->reader, bytes) != TORC_OK ||
        reply_reader_next(&connection->reader, &reply) != TORC_OK) {
        break_down(connection, "the server does not speak RESP");
    } else if (reply != NULL && refuse(connection, reply) == TORC_EREPLY) {
        break_down(connection, connection->refusal);
    } else if (reply != NULL) {
        become_up(connection);
    }
}

static void on_readable(struct ev_loop *loop, ev_io *watcher, int revents)
{
    struct connection *connection = watcher->data;
    struct connection_context *context = connection->context;
    (void)revents;
    if (connection->state == CONNECTION_HANDSHAKE) {
        advance_handshake(connection);
        return;
    }
    ssize_t size = client_tls_receive(connection->tls, connection->fd, context->read_buffer,
                                      context->read_size);
    context->now_ns = clock_now_ns();
    if (size <= 0) {
        if (size == 0) {
            break_down(connection, "closed by the server");
        } else if (errno != EAGAIN && errno != EINTR) {
            break_down_by_error(connection);
        }
        return;
    }
    if (client_tls_has_more(connection->tls)) {
        ev_feed_event(loop, watcher, EV_READ);
    }
    if (connection->state == CONNECTION_LOGIN) {
        read_login_reply(connection, (struct bytes){context->read_buffer, (size_t)size});
        return;
    }
    context->stats->bytes_in += (uint64_t)size;
    /* hiredis moves what is left of its buffer to the front for each kilobyte consumed: small
     * meals keep that cheap. */
    for (size_t at = 0; at < (size_t)size;) {
        size_t meal = (size_t)size - at;
        if (meal > context->feed_size) {
            meal = context->feed_size;
        }
        struct bytes bytes = {context->read_buffer + at, meal};
        if (reply_reader_feed(&connection->reader, bytes) != TORC_OK) {
            break_down(connection, "out of memory");
            return;
        }
        int result = take_replies(connection);
        if (result != TORC_OK) {
            break_down(connection, result == TORC_EREPLY ? connection->refusal
                                   : context->is_memcached
                                       ? "the server does not speak memcached's protocol"
                                       : "the server does not speak RESP");
            return;
        }
        at += meal;
    }
    context->events->replies_end(connection);
}

static void on_timer(struct ev_loop *loop, ev_timer *watcher, int revents)
{
    struct connection *connection = watcher->data;
    (void)loop;
    (void)revents;
    connection->context->now_ns = clock_now_ns();
    if (connection->state != CONNECTION_CLOSED) {
        break_down(connection, "timed out");
    } else if (connection->failure != NULL) {
        const char *reason = connection->failure;
        connection->failure = NULL;
        break_down(connection, reason);
    } else {
        connection->context->events->retry(connection);
    }
}

struct connection *connection_create(struct connection_context *context, void *owner,
                                     const struct address *address)
{
    struct connection *connection = calloc(1, sizeof(*connection));
    if (connection == NULL) {
        return NULL;
    }
    if (reply_reader_init(&connection->reader) != TORC_OK) {
        free(connection);
        return NULL;
    }
    connection->reader.is_memcached = context->is_memcached;
    connection->reader.inspect = context->shows_items ? on_item : NULL;
    connection->reader.owner = connection;
    connection->context = context;
    connection->owner = owner;
    connection->address = *address;
    connection->fd = -1;
    ev_init(&connection->readable, on_readable);
    ev_init(&connection->writable, on_writable);
    ev_init(&connection->timer, on_timer);
    connection->readable.data = connection;
    connection->writable.data = connection;
    connection->timer.data = connection;
    return connection;
}

void connection_destroy(struct connection *connection)
{
    if (connection == NULL) {
        return;
    }
    close_socket(connection);
    reply_reader_deinit(&connection->reader);
    buf_deinit(&connection->out);
    free(connection->ring);
    free(connection);
}

struct connection *connection_set_aside(struct connection *connection,
                                        struct connection_context *context)
{
    assert(connection->state == CONNECTION_UP);
    assert(!connection->dirty);
    struct connection *successor =
        connection_create(connection->context, connection->owner, &connection->address);
    if (successor == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < connection->count; i++) {
        if (connection_push(successor, connection_operation(connection, i)) != TORC_OK) {
            connection_destroy(successor);
            return NULL;
        }
    }
    successor->ever_up = true;
    successor->may_have_sent = true;
    ev_io_stop(connection->context->loop, &connection->writable);
    buf_reset(&connection->out, 0);
    connection->context = context;
    return successor;
}

/* A non-blocking socket on its way to one of the host's addresses, another one at each attempt.
 * NULL, or why not. */
static const char *start_connect(struct connection *connection)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char port[8];
    (void)snprintf(port, sizeof(port), "%u", (unsigned)connection->address.port);
    int result = getaddrinfo(connection->address.host, port, &hints, &found);
    if (result != 0) {
        return gai_strerror(result);
    }
    unsigned count = 0;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        count++;
    }
    assert(count > 0); /* getaddrinfo succeeded */
    const struct addrinfo *chosen = found;
    for (unsigned skip = connection->attempts % count; skip > 0; skip--) {
        chosen = chosen->ai_next;
    }
    const char *failure = NULL;
    int fd = socket(chosen->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const int one = 1;
    const unsigned silence_ms = (unsigned)(1e3 * at_least_timeout(connection, SILENCE_TIMEOUT_S));
    if (fd < 0 || (connect(fd, chosen->ai_addr, chosen->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        failure = error_text(errno);
        if (fd >= 0) {
            (void)close(fd);
        }
    } else {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
        /* A host that vanished sends no reset; without this its connections would wait for ever. */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof(silence_ms));
        connection->fd = fd;
    }
    freeaddrinfo(found);
    return failure;
}

void connection_open(struct connection *connection)
{
    assert(connection->state == CONNECTION_CLOSED);
    if (connection->reader.reader == NULL && reply_reader_reset(&connection->reader) != TORC_OK) {
        connection->failure = "out of memory";
    } else {
        connection->failure = start_connect(connection);
    }
    connection->abandoned = false;
    connection->attempts++;
    if (connection->failure != NULL) {
        set_timer(connection, 0.0);
        return;
    }
    connection->state = CONNECTION_CONNECTING;
    ev_io_set(&connection->readable, connection->fd, EV_READ);
    ev_io_set(&connection->writable, connection->fd, EV_WRITE);
    ev_io_start(connection->context->loop, &connection->writable);
    set_timer(connection, at_least_timeout(connection, CONNECT_TIMEOUT_S));
}

void connection_retry_after(struct connection *connection, double seconds)
{
    assert(connection->state == CONNECTION_CLOSED);
    connection->failure = NULL;
    set_timer(connection, seconds);
}
