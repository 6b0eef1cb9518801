#include "client/engine/connection.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/handle.h"
#include "client/engine/plain_socket.h"
#include "client/engine/quick_lane.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

struct connection *connection_create(struct node *node)
{
    struct connection *connection = calloc(1, sizeof(*connection));
    if (connection != NULL) {
        connection->node = node;
        connection->fd = -1;
    }
    return connection;
}

void connection_destroy(struct connection *connection)
{
    assert(connection->queue.count == 0);
    assert(connection->in_flight.count == 0);
    connection_close(connection);
    free(connection);
}

/* Unanswered requests may lie unread at a frozen node. When it thaws, it drops them only if their
 * connection was reset. Otherwise they could overwrite later writes. */
static void close_socket(struct connection *connection)
{
    if (connection->in_flight.count > 0 && connection->error != TORC_OK) {
        const struct linger reset = {.l_onoff = 1, .l_linger = 0};
        (void)setsockopt(connection->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    }
    /* close alone leaves it in the epoll set while a new child process still has a copy. */
    (void)epoll_ctl(connection->epoll_fd, EPOLL_CTL_DEL, connection->fd, NULL);
    close(connection->fd);
    connection->fd = -1;
}

void connection_close(struct connection *connection)
{
    assert(!connection->flushing && !connection->receiving);
    client_tls_destroy(connection->tls);
    connection->tls = NULL;
    if (connection->fd >= 0) {
        close_socket(connection);
    }
    if (connection->resolution != NULL) {
        resolver_abandon(connection->resolution);
        connection->resolution = NULL;
    }
    address_race_end(&connection->race);
    reply_builder_destroy(connection->replies);
    connection->replies = NULL;
    greeting_deinit(&connection->greeting);
    connection->state = CONNECTION_CLOSED;
    connection->failed = false;
    connection->socket_full = false;
    connection->watches_writable = false;
    connection->unparsed = false;
    connection->sending = NULL;
    connection->watch = NULL;
}

void connection_abandon(struct connection *connection)
{
    if (connection->state == CONNECTION_CLOSED && !connection->flush_scheduled) {
        return; /* most are, and to write to them would copy their pages */
    }
    if (connection->fd >= 0) {
        close(connection->fd);
    }
    address_race_abandon(&connection->race);
    client_tls_abandon(connection->tls);
    if (connection->receiving) {
        connection->replies = NULL; /* another thread was changing it */
    }
    *connection = (struct connection){.node = connection->node,
                                      .is_quick = connection->is_quick,
                                      .fd = -1,
                                      .tls = connection->tls,
                                      .race = connection->race,
                                      .greeting = connection->greeting,
                                      .replies = connection->replies};
}

void connection_fail(struct connection *connection, int error, const char *text)
{
    if (connection->failed) {
        return;
    }
    connection->failed = true;
    connection->error = error;
    (void)snprintf(connection->error_text, sizeof(connection->error_text), "%s",
                   text != NULL ? text : torc_strerror(error));
    if (connection->fd >= 0) {
        (void)shutdown(connection->fd, SHUT_RDWR);
    }
}

/* Uses strerror_r of glibc, which returns the text. */
static void errno_text(char text[CONNECTION_ERROR_SIZE], const char *what, int number)
{
    char buffer[96];
    (void)snprintf(text, CONNECTION_ERROR_SIZE, "%s: %s", what,
                   strerror_r(number, buffer, sizeof(buffer)));
}

static void fail_with_errno(struct connection *connection, int error, const char *what, int number)
{
    char text[CONNECTION_ERROR_SIZE];
    errno_text(text, what, number);
    connection_fail(connection, error, text);
}

/* Sending or receiving has failed with errno `number`. Returns the error, and its text. */
static int explain_break(const struct connection *connection, int number,
                         char text[CONNECTION_ERROR_SIZE])
{
    if (connection->tls == NULL) {
        errno_text(text, "the connection broke", number);
        return TORC_ECLOSED;
    }
    (void)snprintf(text, CONNECTION_ERROR_SIZE, "%s", client_tls_failure(connection->tls));
    return client_tls_rejected(connection->tls) ? TORC_ETLS : TORC_ECLOSED;
}

static int watch(const struct torc *handle, struct connection *connection, int operation,
                 uint32_t events)
{
    struct epoll_event event = {.events = events, .data = {.ptr = connection}};
    return epoll_ctl(handle->epoll_fd, operation, connection->fd, &event);
}

static void configure_socket(int fd)
{
    const int on = 1;
    const int idle_s = KEEPALIVE_IDLE_S;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &idle_s, sizeof(idle_s));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
}

static void fail_if_race_is_lost(struct connection *connection)
{
    const struct address_race *race = &connection->race;
    if (race->running_count == 0) {
        fail_with_errno(connection, race->failure == ENOMEM ? TORC_ENOMEM : TORC_ECONNECT,
                        "cannot connect", race->failure);
    }
}

static void on_resolved(struct torc *handle, struct connection *connection, int failed,
                        struct addrinfo *addresses)
{
    if (failed != 0) {
        char text[CONNECTION_ERROR_SIZE];
        (void)snprintf(text, sizeof(text), "cannot resolve the host name: %s",
                       gai_strerror(failed));
        connection_fail(connection, failed == EAI_MEMORY ? TORC_ENOMEM : TORC_ERESOLVE, text);
        return;
    }
    const struct client_options *options = &handle->options;
    const struct node *shared = nodes_find(&handle->nodes, &connection->node->endpoint);
    const unsigned timeout_ms = options->connect_timeout_ms < options->timeout_ms
                                    ? options->connect_timeout_ms
                                    : options->timeout_ms;
    connection->state = CONNECTION_CONNECTING;
    connection->race = (struct address_race){.epoll_fd = handle->epoll_fd, .tag = connection};
    address_race_begin(&connection->race, addresses, shared == NULL ? NULL : &shared->hint,
                       timeout_ms);
    fail_if_race_is_lost(connection);
}

/* Uses a password or certificates that have been replaced. */
static void reload_login(struct torc *handle, const struct node *node)
{
    char error[SECURITY_ERROR_SIZE] = "out of memory";
    struct login_files *files = &handle->login_files;
    const int of_password = login_files_reload_password(files, &handle->options.password,
                                                        &handle->password_doubt, error);
    const int of_tls = login_files_reload_tls(files, handle->tls, error);
    const bool is_stale = of_password != TORC_OK || of_tls != TORC_OK;
    if (is_stale && !handle->login_is_stale) {
        log_line(handle, node, "connecting with the last good login: %s", error);
    }
    handle->login_is_stale = is_stale;
}

/* What the connection asks of its node. A seed is asked before its kind is known. */
static struct greeting_terms choose_terms(struct torc *handle, const struct connection *connection)
{
    const enum node_use use = connection->node->use;
    const struct topology *topology = handle->routing.topology;
    if (connection->is_quick || use == NODE_TRACKED) {
        return (struct greeting_terms){.refuses_waits = quick_lane_exists(handle)};
    }
    const bool may_be_torc = topology == NULL || topology->kind == TOPOLOGY_TORC;
    if ((use == NODE_SHARED || use == NODE_DEDICATED) && may_be_torc &&
        !handle->options.is_ring_tool) {
        return (struct greeting_terms){.last_line_token = 1 + prng_below(&handle->prng, INT64_MAX)};
    }
    return (struct greeting_terms){0};
}

void connection_open(struct torc *handle, struct connection *connection)
{
    assert(connection->state == CONNECTION_CLOSED);
    connection_close(connection); /* frees what connection_abandon has left */
    reload_login(handle, connection->node);
    connection->epoll_fd = handle->epoll_fd;
    connection->error = TORC_OK;
    connection->sent_bytes = 0;
    connection->address_count = 0;
    connection->is_passed_over = false;
    connection->executes_no_more = false;
    connection->state = CONNECTION_RESOLVING;
    connection->connect_deadline_ms = clock_now_ms() + handle->options.connect_timeout_ms;
    connection->replies = reply_builder_create();
    if (connection->replies == NULL ||
        greeting_init(&connection->greeting, &handle->options, connection->node->use,
                      choose_terms(handle, connection)) != TORC_OK) {
        connection_fail(connection, TORC_ENOMEM, NULL);
        return;
    }
    connection->queued_bytes = connection->greeting.size;
    struct addrinfo *addresses;
    int failed = resolver_numeric(&connection->node->endpoint, &addresses);
    if (failed != EAI_NONAME) {
        on_resolved(handle, connection, failed, addresses);
        return;
    }
    connection->resolution = resolver_start(&connection->node->endpoint, handle->event_fd);
    if (connection->resolution == NULL) {
        connection_fail(connection, TORC_ENOMEM, NULL);
    }
}

uint64_t connection_due_ms(const struct connection *connection)
{
    const struct address_race *race = &connection->race;
    const bool is_racing =
        race->running_count > 0 && race->due_ms < connection->connect_deadline_ms;
    return is_racing ? race->due_ms : connection->connect_deadline_ms;
}

void connection_leave_hint(struct torc *handle, const struct connection *connection,
                           bool was_silent)
{
    struct node *shared = nodes_find(&handle->nodes, &connection->node->endpoint);
    if (shared != NULL && connection->address_count > 1) {
        shared->hint = connection->peer;
        shared->hint.was_silent = was_silent;
    }
}

/* A step of connecting is done. If its deadline has passed, no thread has run the engine in time.
 * That is not the node's fault, so it gets a new deadline. */
static void note_progress(const struct torc *handle, struct connection *connection)
{
    const uint64_t now_ms = clock_now_ms();
    if (now_ms >= connection->connect_deadline_ms) {
        connection->connect_deadline_ms = now_ms + handle->options.connect_timeout_ms;
    }
}

static void become_open(struct connection *connection)
{
    connection->state = CONNECTION_OPEN;
    connection->received_ms = clock_now_ms();
}

static void advance_handshake(struct torc *handle, struct connection *connection)
{
    char byte;
    if (recv(connection->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0) {
        note_progress(handle, connection);
    }
    const enum handshake step = client_tls_handshake(connection->tls);
    const uint32_t events = step == HANDSHAKE_WRITES ? EPOLLOUT : EPOLLIN;
    if (step == HANDSHAKE_FAILED) {
        connection_fail(connection,
                        client_tls_rejected(connection->tls) ? TORC_ETLS : TORC_ECONNECT,
                        client_tls_failure(connection->tls));
    } else if (watch(handle, connection, EPOLL_CTL_MOD, events) != 0) {
        fail_with_errno(connection, TORC_ECONNECT, "cannot connect", errno);
    } else if (step == HANDSHAKE_DONE) {
        become_open(connection);
    }
}

static void advance_connecting(struct torc *handle, struct connection *connection)
{
    connection->fd = address_race_advance(&connection->race);
    if (connection->fd < 0) {
        fail_if_race_is_lost(connection);
        return;
    }
    note_progress(handle, connection);
    connection->address_count = connection->race.count;
    address_race_end(&connection->race);
    if (connection->address_count > 1) {
        struct address_hint *peer = &connection->peer;
        *peer = (struct address_hint){.size = sizeof(peer->address)};
        (void)getpeername(connection->fd, (struct sockaddr *)&peer->address, &peer->size);
    }
    configure_socket(connection->fd);
    if (watch(handle, connection, EPOLL_CTL_MOD, EPOLLIN) != 0) {
        fail_with_errno(connection, TORC_ECONNECT, "cannot connect", errno);
        return;
    }
    if (handle->tls == NULL) {
        plain_socket_prepare(connection->fd);
        become_open(connection);
        return;
    }
    connection->tls =
        client_tls_create(handle->tls, connection->fd, connection->node->endpoint.host);
    if (connection->tls == NULL) {
        connection_fail(connection, TORC_ENOMEM, NULL);
    } else {
        advance_handshake(handle, connection);
    }
}

void connection_advance(struct torc *handle, struct connection *connection)
{
    if (connection->state == CONNECTION_RESOLVING && connection->resolution != NULL) {
        int failed;
        struct addrinfo *addresses;
        if (resolver_take(connection->resolution, &failed, &addresses)) {
            connection->resolution = NULL;
            note_progress(handle, connection);
            on_resolved(handle, connection, failed, addresses);
        }
    } else if (connection->state == CONNECTION_CONNECTING && connection->tls != NULL) {
        advance_handshake(handle, connection);
    } else if (connection->state == CONNECTION_CONNECTING) {
        advance_connecting(handle, connection);
    }
    if (connection->state != CONNECTION_OPEN && !connection->failed &&
        clock_now_ms() >= connection->connect_deadline_ms) {
        if (connection->state == CONNECTION_RESOLVING) {
            connection_fail(connection, TORC_ERESOLVE,
                            "cannot resolve the host name: no answer in time");
        } else if (connection->tls != NULL) {
            connection_fail(connection, TORC_ECONNECT, CLIENT_TLS_NO_ANSWER);
        } else {
            fail_with_errno(connection, TORC_ECONNECT, "cannot connect", ETIMEDOUT);
        }
    }
}

void connection_check_idle(struct connection *connection)
{
    char byte;
    assert(connection->state == CONNECTION_OPEN);
    ssize_t size = recv(connection->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (size > 0 && connection->node->use == NODE_TRACKED) {
        return; /* a report of changes */
    }
    if (size >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)) {
        connection_fail(connection, TORC_OK, "it was closed while it was idle");
    }
}

/* The bytes of one writev, and the calls that they belong to. */
struct batch {
    struct iovec
        parts[1 + 3 * FLUSH_CALLS_MAX]; /* greeting; for each call: ASKING, prefix, request */
    struct call *calls[FLUSH_CALLS_MAX];
    size_t part_count;
    size_t call_count;
    size_t size;
};

static const char asking[] = "*1\r\n$6\r\nASKING\r\n";
#define ASKING_SIZE (sizeof(asking) - 1)

/* Adds the bytes except the first *skip, and lowers *skip by what was left out. */
static void add_part(struct batch *batch, const char *data, size_t size, size_t *skip)
{
    const size_t left_out = *skip < size ? *skip : size;
    *skip -= left_out;
    if (left_out < size) {
        batch->parts[batch->part_count++] =
            (struct iovec){(char *)(uintptr_t)data + left_out, size - left_out};
        batch->size += size - left_out;
    }
}

/* Adds the call's bytes except the first `skip`. */
static void add_call(struct batch *batch, struct call *call, size_t skip)
{
    if (call->asking) {
        add_part(batch, asking, ASKING_SIZE, &skip);
    }
    add_part(batch, call_prefix(call), call->prefix_size, &skip);
    add_part(batch, call->request + call->prefix_replaces, call->size - call->prefix_replaces,
             &skip);
    batch->calls[batch->call_count++] = call;
    call->pins++;
}

static size_t whole_size(const struct call *call)
{
    return call_sent_size(call) + (call->asking ? ASKING_SIZE : 0);
}

/* A node that is stopping closes a new connection before its first command, and so without a last
 * line. So a write waits for the greeting's reply, unless it may be executed twice. */
static bool may_send(const struct connection *connection, const struct call *call)
{
    return !greeting_awaits_last_line(&connection->greeting) || call->route.readonly ||
           call->repeatable || call->target != NULL;
}

/* Moves calls from the queue to in_flight, and adds what is to be sent. */
static void fill_batch(struct torc *handle, struct connection *connection, struct batch *batch)
{
    batch->part_count = 0;
    batch->call_count = 0;
    batch->size = 0;
    size_t greeted = (size_t)connection->sent_bytes;
    add_part(batch, connection->greeting.bytes, connection->greeting.size, &greeted);
    if (greeting_holds_calls(&connection->greeting)) {
        return;
    }
    struct call *call = connection->sending;
    if (call == NULL && connection->queue.count == 0) {
        return;
    }
    const uint64_t now_ms = clock_now_ms();
    while (batch->call_count < FLUSH_CALLS_MAX && batch->size < FLUSH_SIZE_MAX) {
        size_t skip = 0;
        if (call != NULL) {
            const uint64_t start = call->stream_end - whole_size(call);
            skip = connection->sent_bytes > start ? (size_t)(connection->sent_bytes - start) : 0;
        } else {
            call = connection->queue.first;
            if (call == NULL || !may_send(connection, call)) {
                return;
            }
            call_list_remove(&connection->queue, call);
            if (call->has_id) {
                idempotent_write_encode_prefix(handle, call);
            }
            connection->queued_bytes += whole_size(call);
            call->stream_end = connection->queued_bytes;
            call->place = CALL_IN_FLIGHT;
            call_list_append(&connection->in_flight, call);
            if (connection->sending == NULL) {
                connection->sending = call;
            }
        }
        call->sent_ms = now_ms;
        add_call(batch, call, skip);
        call = call->next;
    }
}

static void note_sent(struct connection *connection, size_t size)
{
    connection->sent_bytes += size;
    while (connection->sending != NULL &&
           connection->sending->stream_end <= connection->sent_bytes) {
        connection->sending = connection->sending->next;
    }
}

void connection_flush(struct torc *handle, struct connection *connection)
{
    struct batch batch;
    if (connection->state != CONNECTION_OPEN || connection->failed || connection->flushing ||
        connection->socket_full) {
        return;
    }
    connection->flushing = true;
    for (;;) {
        fill_batch(handle, connection, &batch);
        if (batch.part_count == 0) {
            break;
        }
        const int fd = connection->fd;
        const struct msghdr message = {.msg_iov = batch.parts, .msg_iovlen = batch.part_count};
        handle_unlock_briefly(handle);
        const ssize_t size = connection->tls == NULL
                                 ? plain_socket_send(fd, &message, batch.size)
                                 : client_tls_send(connection->tls, fd, &message);
        const int number = errno;
        handle_relock(handle);
        for (size_t i = 0; i < batch.call_count; i++) {
            call_unpin(batch.calls[i]);
        }
        /* Also after a failure, or a write that was sent would be repeated as one that was not. */
        note_sent(connection, size > 0 ? (size_t)size : 0);
        if (connection->failed) {
            break;
        }
        if (size < 0 && number != EAGAIN && number != EINTR && !peer_has_closed(number)) {
            char text[CONNECTION_ERROR_SIZE];
            connection_fail(connection, explain_break(connection, number, text), text);
            break;
        }
        if ((size < 0 && number != EINTR) || (size >= 0 && (size_t)size < batch.size)) {
            connection->socket_full = true;
            connection->watches_writable = true;
            if (watch(handle, connection, EPOLL_CTL_MOD, EPOLLIN | EPOLLOUT) != 0) {
                fail_with_errno(connection, TORC_ECLOSED, "the connection broke", errno);
            }
            break;
        }
    }
    if (!connection->failed && connection->watches_writable && !connection->socket_full) {
        connection->watches_writable = false;
        (void)watch(handle, connection, EPOLL_CTL_MOD, EPOLLIN);
    }
    connection->flushing = false;
}

static int read_once(struct torc *handle, struct connection *connection, bool waits, bool *more,
                     char text[CONNECTION_ERROR_SIZE])
{
    char *bytes = handle->received;
    const ssize_t size =
        connection->tls == NULL
            ? plain_socket_receive(connection->fd, bytes, RECEIVE_SIZE, waits)
            : client_tls_receive(connection->tls, connection->fd, bytes, RECEIVE_SIZE);
    if (size > 0) {
        *more = (size_t)size == RECEIVE_SIZE;
        connection->unparsed = true;
        if (redisReaderFeed(connection->replies->reader, bytes, (size_t)size) != REDIS_OK) {
            (void)snprintf(text, CONNECTION_ERROR_SIZE, "%s", torc_strerror(TORC_ENOMEM));
            return TORC_ENOMEM;
        }
        return TORC_OK;
    }
    if (size == 0) {
        (void)snprintf(text, CONNECTION_ERROR_SIZE, "the node closed the connection");
        return TORC_ECLOSED;
    }
    if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR) {
        return explain_break(connection, errno, text);
    }
    return TORC_OK;
}

int connection_receive(struct torc *handle, struct connection *connection, bool waits,
                       redisReply **replies, size_t *count, bool *more,
                       char text[CONNECTION_ERROR_SIZE])
{
    *count = 0;
    *more = false;
    if (!connection->unparsed) {
        int result = read_once(handle, connection, waits, more, text);
        if (result != TORC_OK) {
            return result;
        }
    }
    while (connection->unparsed && *count < REPLIES_AT_ONCE) {
        redisReply *reply;
        const int result = reply_builder_next(connection->replies, &reply);
        if (result != TORC_OK) {
            (void)snprintf(text, CONNECTION_ERROR_SIZE, "unreadable reply: %.100s",
                           connection->replies->reader->errstr);
            return result;
        }
        if (reply == NULL) {
            connection->unparsed = false;
        } else {
            replies[(*count)++] = reply;
        }
    }
    *more = *more || connection->unparsed || client_tls_has_more(connection->tls);
    return TORC_OK;
}
