#include "node/requests/client/client_socket.h"

#include "base/connection_terms.h"
#include "base/error.h"
#include "base/linked_list.h"
#include "base/min_max.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/socket_room.h"
#include "node/core/worker.h"
#include "node/memcached/memcached_codec.h"
#include "node/memory/deferred_free.h"
#include "node/os/clock.h"
#include "node/os/net.h"
#include "node/requests/client/client_batch.h"
#include "node/requests/client/client_index.h"
#include "node/requests/client/client_move.h"
#include "node/requests/client/client_queue.h"
#include "node/requests/client/large_request.h"
#include "node/requests/client/lingering_close.h"
#include "node/requests/client/read_ahead.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/client_review.h"
#include "node/requests/machine/giving_up.h"
#include "node/requests/machine/pause.h"
#include "node/requests/peer/arrival.h"
#include "node/requests/replies/cork.h"
#include "node/requests/replies/order.h"
#include "node/requests/replies/replies.h"
#include "node/requests/replies/unread.h"
#include "node/security/tunnel.h"
#include "node/store/keys/offer.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The estimate until real replies are seen. */
#define REPLY_SIZE_EXPECTED CONNECTION_PENDING_BYTES

/* The most bytes before a value that can stay in the input: a name and a key. */
#define VALUE_HEAD_MAX 1024
#define VALUE_TAIL_SIZE 128 /* room for the options after it */

#define BURST_READ_SIZE (CONNECTION_READ_SIZE * 4) /* as a client without a buffer gets */
#define BURSTS_SHARE 256                           /* of --memory: see reads_burst */
#define TRUSTED_TIMES                                                                              \
    16 /* of what has arrived of an argument: so much is allocated for its rest                    \
        */

#define LONG_WAIT_MS 200 /* see connections_tick */

static const struct transport_owner client_owner;

/* ---- opening and closing ---- */

/* As in Redis, both ends of a Unix socket have its path and port 0. */
static void name_addresses(struct session *session, const struct config *config)
{
    if (session->is_unix) {
        snprintf(session->address, sizeof(session->address), "%.*s:0", SESSION_ADDRESS_SIZE - 3,
                 config->unix_socket);
        memcpy(session->local_address, session->address, sizeof(session->address));
    } else {
        net_peer_name(session->fd, session->address, sizeof(session->address));
        net_local_name(session->fd, session->local_address, sizeof(session->local_address));
    }
}

/* Puts memcached's protocol on top of *codec. False without memory. */
static bool add_memcached(struct worker *worker, struct session *session,
                          struct transport_codec **codec)
{
    struct transport_codec *memcached =
        memcached_codec_create(&session->anonymous, worker->stats.memcached, *codec != NULL);
    if (memcached == NULL) {
        return false;
    }
    *codec = transport_stack_codecs(*codec, memcached);
    session->is_memcached = true;
    session_select(session, worker->node->config.memcached_database);
    return true;
}

/* Takes over the codec; that may be NULL. */
static void begin_serving(struct connection *connection, struct worker *worker,
                          struct transport_codec *codec)
{
    client_join_worker(connection, worker);
    transport_open(&connection->transport, &worker->transports, connection->session.fd,
                   &client_owner, connection);
    transport_set_codec(&connection->transport, codec);
    if (atomic_load(&worker->node->draining)) {
        session_end(&connection->session);
        connection_want_flush(connection);
    }
}

/* In a container, a socket starts with a small receive buffer. That costs large requests round
 * trips, so as many clients as the container has room for get the usual one. */
static void size_receive_buffer(struct node *node, int fd)
{
    const uint64_t room = socket_room(node);
    if (room != SOCKET_ROOM_ANY && session_count(&node->sessions) < room / NET_USUAL_INPUT_BYTES) {
        net_start_input_at(fd, NET_USUAL_INPUT_BYTES);
    }
}

/* NULL without memory; the socket is closed then. */
static struct connection *open_client(struct worker *worker, int fd, enum listener_kind kind,
                                      struct tunnel *tunnel)
{
    struct connection *connection = calloc(1, sizeof(*connection));
    struct transport_codec *codec = tunnel_codec(tunnel);
    if (connection == NULL ||
        (listener_is_memcached(kind) && !add_memcached(worker, &connection->session, &codec))) {
        transport_discard(fd, codec);
        free(connection);
        return NULL;
    }
    net_tune(fd);
    size_receive_buffer(worker->node, fd);
    net_keep_alive(
        fd, atomic_load_explicit(&worker->node->config.tcp_keepalive_s, memory_order_relaxed));
    connection->reply_size = REPLY_SIZE_EXPECTED;
    connection->queued = (struct queued_client){.is_new = true, .is_judged = true};
    struct session *session = &connection->session;
    session->access =
        kind == LISTEN_DIRECT || kind == LISTEN_TLS_DIRECT ? ACCESS_DIRECT : ACCESS_ANY;
    session->is_sentinel = kind == LISTEN_SENTINEL;
    session->is_replica = kind == LISTEN_REPLICA || kind == LISTEN_TLS_REPLICA;
    session->is_unix = kind == LISTEN_UNIX;
    session->fd = fd;
    session->tls = tunnel != NULL && tunnel->kind == TUNNEL_CERTIFICATE;
    session->has_secret = tunnel != NULL && tunnel->kind == TUNNEL_SECRET;
    session->worker_index = worker->index;
    session->created_ms = clock_monotonic_ms();
    session->protocol = 2;
    session->protocol_shown = 2;
    session->last_active_ms = session->created_ms;
    name_addresses(session, &worker->node->config);
    session_register(&worker->node->sessions, session);
    filters_began(worker, session);
    request_parser_init(&connection->parser);
    begin_serving(connection, worker, codec);
    return connection;
}

void connection_open(struct worker *worker, int fd, enum listener_kind kind, struct tunnel *tunnel)
{
    (void)open_client(worker, fd, kind, tunnel);
}

void connection_open_reserved(struct worker *worker, int fd, enum listener_kind kind,
                              struct tunnel *tunnel, struct bytes received)
{
    struct connection *connection = open_client(worker, fd, kind, tunnel);
    if (connection == NULL) {
        atomic_fetch_sub(&worker->node->reserved_clients, 1);
        return;
    }
    connection->has_reserved_place = true;
    if (received.size > 0) {
        stat_add(&worker->stats.bytes_in, received.size);
        stat_add(&connection->session.bytes_in, received.size);
        buf_append(&connection->in, received.data, received.size);
        connection->stalled = true; /* so on_sent gives this input its turn */
        connection_want_flush(connection);
    }
}

static void take_over(struct worker *worker, struct connection *connection)
{
    struct session *session = &connection->session;
    struct transport_codec *codec = connection->move.codec;
    if (session->is_memcached) {
        memcached_codec_set_counters(codec->inner != NULL ? codec->inner : codec,
                                     worker->stats.memcached);
    }
    filters_moved(worker, session);
    begin_serving(connection, worker, codec);
    /* Both workers may have looked at their clients while this one was with neither. */
    if (atomic_load(&session->kill_wanted) || !filters_review(worker->node, connection)) {
        connection_close(connection);
    }
}

void connections_collect_moved(struct worker *worker)
{
    if (mailbox_is_empty(&worker->moved_clients)) {
        return;
    }
    for (struct mail *mail = mailbox_take(&worker->moved_clients); mail != NULL;) {
        struct connection *connection =
            (struct connection *)((char *)mail - offsetof(struct connection, move.mail));
        mail = mail->next;
        take_over(worker, connection);
    }
}

static void forget_requests(struct connection *connection)
{
    struct request *request = connection->first;
    bool is_behind = false; /* an earlier request is not done */
    while (request != NULL) {
        struct request *next = request->next;
        request->connection = NULL; /* it is freed when it finishes */
        request->deferred = false;
        request_abandon(request);
        if (is_behind && request->state >= STATE_EXECUTED && request->wait != WAIT_PUBLISH) {
            buf_reset(&request->answer.messages, 0); /* they would overtake the earlier request */
        }
        is_behind = is_behind || request->state != STATE_COMMITTED;
        if (request->state == STATE_COMMITTED) {
            client_requester.deliver(request); /* its messages are still published */
        } else if (request->wait == WAIT_ORDER) {
            request_destroy(request);
        } else if (request->blocked != NULL) {
            blocking_abandon(request);
        }
        request = next;
    }
}

/* True if a plain close could destroy replies: see lingering_close.h. */
static bool must_linger(const struct connection *connection)
{
    const struct transport *transport = &connection->transport;
    return connection->refused ||
           (connection->session.close_after_reply &&
            (transport_has_input(transport) ||
             (atomic_load(&connection->worker->node->draining) && transport->all != NULL &&
              net_has_undelivered(transport->fd))));
}

void connection_close(struct connection *connection)
{
    struct worker *worker = connection->worker;
    if (atomic_load(&connection->session.kill_wanted) && !connection->is_closed_for_output) {
        client_review_withdraw(connection);
    } else if (connection->wait.connected_ms != 0) {
        giving_up_look(connection);
    }
    filters_ended(worker->node, &connection->session);
    client_leave_worker(connection);
    session_unregister(&worker->node->sessions, &connection->session);
    if (connection->has_reserved_place) {
        atomic_fetch_sub(&worker->node->reserved_clients, 1);
    }
    pause_forgets(worker->node, &connection->session);
    unread_forget(connection);
    read_ahead_forget(connection);
    large_request_end(connection);
    if (must_linger(connection)) {
        lingering_close_begin(worker, transport_release(&connection->transport));
    } else {
        transport_close(&connection->transport);
    }
    if (connection->blocked != NULL) {
        connection_unblock(connection);
    }
    client_queue_forget(connection);
    order_forget(connection);
    replies_forget_pushes(connection);
    cork_forget(connection);
    forget_requests(connection);
    request_parser_deinit(&connection->parser);
    deferred_free_buffer(worker, &connection->in);
    deferred_free_buffer(worker, &connection->out);
    deferred_free_buffer(worker, &connection->following);
    free(connection);
}

bool connection_end_waiting(struct connection *connection)
{
    int wanted = atomic_load(&connection->session.blocking);
    if (connection->blocked == NULL || wanted <= SESSION_BLOCKED) {
        return false;
    }
    struct request *request = connection->blocked;
    client_review_await(request);
    if (request->blocked != NULL) {
        blocking_end_early(request,
                           wanted == SESSION_UNBLOCK_ERROR ? UNBLOCK_ERROR : UNBLOCK_TIMEOUT);
    } else {
        request_rare(request)->time_out(request);
    }
    return true;
}

/* The socket has failed, but the connection stays for a while. A long read would delay its end, and
 * the writes that it has yet to execute. */
static void abandon_reads(const struct connection *connection)
{
    for (struct request *at = connection->unfinished; at != NULL; at = at->next) {
        /* Other requesters change the session, which those writes may depend on: WATCH, and an EXEC
         * with SELECT. A script without keys has another requester too, but changes nothing. */
        const bool is_plain = at->requester == &client_requester || at->is_member ||
                              (at->wait == WAIT_HELPER && at->slot == FRAME_NO_SLOT);
        if (is_plain && at != connection->blocked) {
            request_abandon(at);
        }
    }
}

/* Looks at the clients that wait for a request in this list, and whose sockets nobody reads. */
static void seek_resets(const struct request *list, uint64_t now_ms)
{
    for (const struct request *at = list; at != NULL; at = at->wait_next) {
        struct connection *client = at->connection;
        if (client == NULL || at->began_ms + LONG_WAIT_MS > now_ms || client->unfinished != at ||
            client->transport.reading) {
            continue;
        }
        if (client->gone || net_is_reset(client->transport.fd)) {
            abandon_reads(client);
        } else if (client->half_closed) {
            client_queue_drop_begun(client);
        }
    }
}

/* A pipeline counts once while it has its connection. */
static uint32_t count_given_up(const struct request *list)
{
    uint32_t count = 0;
    for (const struct request *at = list; at != NULL; at = at->wait_next) {
        const struct connection *client = at->connection;
        if (at->blocked == NULL && (wait_is_load(at->wait) || at->wait == WAIT_CHILDREN)) {
            count += client != NULL
                         ? client->half_closed && client->unfinished == at
                         : at->requester == &client_requester && request_is_abandoned(at);
        }
    }
    return count;
}

/* Subscribers and blocked clients send nothing, so no error would tell them that they wait in
 * vain. */
static void close_waiting_clients(struct worker *worker)
{
    struct connection *next;
    for (struct connection *at = worker->connections; at != NULL; at = next) {
        next = at->next;
        if (session_is_subscribed(&at->session) ||
            (at->blocked != NULL && at->blocked->blocked != NULL)) {
            connection_close(at);
        }
    }
}

void connections_tick(struct worker *worker, uint64_t now_ms)
{
    if (out_of_service_is_active(&worker->node->out_of_service)) {
        close_waiting_clients(worker);
    }
    seek_resets(worker->waits.others, now_ms);
    seek_resets(worker->waits.held, now_ms);
    worker->overload.given_up =
        count_given_up(worker->waits.others) + count_given_up(worker->waits.held);
}

/* ---- writing ---- */

static struct bytes next_output(void *context)
{
    struct connection *connection = context;
    if (connection->gone || connection->out.failed || buf_size(&connection->out) == 0 ||
        cork_holds(connection)) {
        return (struct bytes){NULL, 0};
    }
    return buf_bytes(&connection->out);
}

/* True if the client is blocked by a command that may never end. WAIT ends by itself once its
 * client sends no more: see may_try_again in wait_command.c. */
static bool may_wait_for_ever(const struct connection *connection)
{
    const struct request *request = connection->blocked;
    return request != NULL && (request->blocked != NULL || request->wait == WAIT_NODE);
}

/* True if the connection can be closed. A blocked client that has shut down its sending side cannot
 * be told from one that is gone. */
static bool is_finished(const struct connection *connection)
{
    if (TORC_LIKELY(!connection->session.close_after_reply && !connection->half_closed)) {
        return false;
    }
    return connection->wait.has_given_up ||
           (may_wait_for_ever(connection) && connection->half_closed &&
            !connection_completes_exec(connection)) ||
           (buf_size(&connection->out) == 0 &&
            (connection->gone || !transport_holds_output(&connection->transport)) &&
            connection->first == NULL &&
            (!connection->stalled || connection->session.close_after_reply));
}

static size_t blocked_input_max(const struct connection *connection)
{
    return ledger_is_under_pressure(&connection->worker->node->ledger) ? LEDGER_SMALL
           : connection->session.anonymous                             ? ANONYMOUS_INPUT_MAX
                                                                       : CONNECTION_BLOCKED_INPUT;
}

static bool wants_input(const struct connection *connection)
{
    if (connection->half_closed || connection->large.waits) {
        return false;
    }
    if (TORC_UNLIKELY(connection->queued.queue != NULL)) { /* to see if the client hangs up */
        return buf_size(&connection->in) < LEDGER_SMALL;
    }
    if (giving_up_is_possible(connection) && buf_size(&connection->in) < LEDGER_SMALL) {
        return true;
    }
    return TORC_UNLIKELY(connection->blocked != NULL)
               ? buf_size(&connection->in) < blocked_input_max(connection)
               : !connection->stalled && client_batch_accepts(connection) &&
                     !client_move_drains(connection);
}

static bool has_unsent_messages(const struct connection *connection)
{
    const struct request *at = connection->unfinished;
    while (at != NULL && (at->state < STATE_EXECUTED || buf_size(&at->answer.messages) == 0)) {
        at = at->next;
    }
    return at != NULL;
}

/* True if commands in the input wait only for their turn, or for the replies to earlier ones. */
static bool has_input_due(const struct connection *connection)
{
    /* A held client is read only to see whether it gives up, which must cost it no deletion. */
    const bool goes_on = connection->hold == HOLD_NONE || giving_up_is_possible(connection);
    return connection->queued.queue != NULL || connection->order.stalled ||
           (connection->stalled && goes_on && !connection->session.halted);
}

/* The socket has failed. A client that sends a pipeline and closes its socket expects all of it to
 * be executed, including commands that wait for their turn. False: no command waits, and the
 * connection was closed. */
static bool drain_or_close(struct connection *connection)
{
    if (!connection->gone && !has_input_due(connection) && connection->order.deferred_count == 0 &&
        connection->session.after_exec == NULL && !has_unsent_messages(connection)) {
        connection_close(connection);
        return false;
    }
    connection->gone = connection->half_closed = true;
    abandon_reads(connection);
    client_queue_note_hang_up(connection);
    return true;
}

/* Corked output does not begin to count as unread, because the client had no chance to read it. */
static bool unread_has_changed(const struct connection *connection)
{
    const uint64_t counted = stat_read(&connection->session.output_bytes);
    return buf_size(&connection->out) != counted && (counted > 0 || !cork_holds(connection));
}

/* For a connection that executes nothing more. Once all that it has begun is answered, tells the
 * client that its other commands were not executed. That would be wrong if replies are off, as
 * SHUTDOWN turns them. */
static void send_last_line(struct connection *connection)
{
    struct session *session = &connection->session;
    if (session->last_line_token != 0 && session->reply_mode == REPLY_ON &&
        connection->first == NULL && !connection->gone) {
        buf_append_format(&connection->out, "-" LAST_LINE_FORMAT "\r\n",
                          (unsigned long long)session->last_line_token);
        session->last_line_token = 0;
    }
}

static bool on_sent(void *context, ssize_t size)
{
    struct connection *connection = context;
    struct buf *out = &connection->out;
    const bool no_memory = out->failed || connection->in.failed;
    if (no_memory) {
        log_rare(&connection->worker->node->log, LOG_WARNING,
                 "out of memory for the client %s: closing it", connection->session.address);
    }
    if (size > 0) {
        connection_count_sent(connection, (size_t)size);
        buf_consume_releasing(out, (size_t)size);
    }
    if (TORC_UNLIKELY(size < 0 || connection->gone)) {
        if (!drain_or_close(connection)) {
            return false;
        }
        buf_consume(out, buf_size(out));
    }
    if (TORC_UNLIKELY(connection->half_closed)) {
        giving_up_look(connection);
    }
    if (TORC_UNLIKELY(connection->session.close_after_reply)) {
        send_last_line(connection);
    }
    cork_note_sent(connection);
    if (no_memory || is_finished(connection) ||
        (TORC_UNLIKELY(unread_has_changed(connection)) && !unread_note(connection))) {
        connection_close(connection);
        return false;
    }
    if (buf_size(out) == 0) {
        buf_reset(out, CONNECTION_KEPT_BYTES);
    }
    if (TORC_UNLIKELY(connection->large.is_executed)) {
        large_request_note_sent(connection);
    }
    if (connection->stalled || connection_completes_exec(connection)) {
        client_batch_resume(connection);
    }
    giving_up_note(connection);
    if (client_move_step(connection)) {
        return false;
    }
    transport_set_reading(&connection->transport, wants_input(connection));
    return buf_size(out) > 0;
}

/* ---- reading ---- */

/* True if more input waits in the socket, and may be read in larger parts. The ledger counts what
 * has arrived, and not the room behind it. So that room must be negligible even if all clients
 * have it. */
static bool reads_burst(const struct connection *connection)
{
    const struct worker *worker = connection->worker;
    const uint64_t limit = ledger_watermark(worker->node, WATERMARK_LIMIT);
    const uint64_t room = worker->client_index->by_id.count * BURST_READ_SIZE;
    return connection->large.is_burst &&
           (limit == 0 || room * worker->node->worker_count * BURSTS_SHARE <= limit);
}

/* The bytes that are missing of the argument that is arriving. */
static size_t claimed_size(const struct connection *connection)
{
    const struct request_parser *parser = &connection->parser;
    const size_t size = buf_size(&connection->in);
    const size_t end = parser->bulk_size > 0 ? parser->offset + (size_t)parser->bulk_size + 2 : 0;
    return end > size ? end - size : 0;
}

/* The buffer size for the next read: enough for the rest of a large request, so that it is read
 * into place and never copied. But the size is only the client's claim, so little is allocated
 * until a part of the request has arrived. */
static size_t room_wanted(const struct connection *connection, size_t most, bool is_burst)
{
    const size_t size = buf_size(&connection->in);
    const size_t claimed = claimed_size(connection);
    size_t least = claimed > 0 && claimed < CONNECTION_READ_SIZE ? claimed : CONNECTION_READ_SIZE;
    if (is_burst && size + claimed < OFFER_SIZE_MIN) {
        least = BURST_READ_SIZE;
    }
    least = least < most ? least : most;
    if (buf_room(&connection->in) >= least) {
        return least;
    }
    const size_t little = CONNECTION_READ_TRUST / 4;
    const uint64_t guess = request_parser_guess_rest(&connection->parser);
    const size_t rest =
        claimed + (guess < REQUEST_BULK_SIZE_MAX ? (size_t)guess : REQUEST_BULK_SIZE_MAX);
    const size_t wanted = size >= little                                     ? rest
                          : claimed <= max_u64(little, TRUSTED_TIMES * size) ? claimed
                                                                             : little;
    return wanted > least ? wanted : least;
}

/* If the request consists mostly of the argument that is arriving, gives it a buffer in which that
 * value can stay. False: there is no memory. */
static bool fit_input_to_value(struct connection *connection)
{
    const struct request_parser *parser = &connection->parser;
    struct buf *in = &connection->in;
    if (parser->bulk_size < OFFER_SIZE_MIN || parser->offset > VALUE_HEAD_MAX) {
        return true;
    }
    const size_t size = parser->offset + (size_t)parser->bulk_size + VALUE_TAIL_SIZE;
    return size >= REQUEST_LARGE || size <= buf_size(in) ||
           offer_reserve(in, size - buf_size(in)) == TORC_OK;
}

/* A client without an incomplete request receives into shared memory: most need no buffer. */
static bool find_room(void *context, struct io_call *call)
{
    struct connection *connection = context;
    connection_want_flush(connection);
    if (TORC_LIKELY(buf_size(&connection->in) == 0 && connection->large.skip == 0 &&
                    !ledger_is_short(&connection->worker->node->ledger))) {
        return true;
    }
    size_t most = 0;
    const bool is_burst = reads_burst(connection);
    const enum large_step step = large_request_step(connection, &most);
    if (step != LARGE_READ || buf_size(&connection->in) == 0) {
        call->size = most < call->size ? most : call->size;
        return step != LARGE_WAITS;
    }
    if (TORC_UNLIKELY(buf_size(&connection->in) > CONNECTION_INPUT_MAX)) {
        log_rare(&connection->worker->node->log, LOG_WARNING,
                 "%s: a request of over %zu bytes: closing it", connection->session.address,
                 (size_t)CONNECTION_INPUT_MAX);
        connection_close(connection);
        return false;
    }
    /* A large request takes the buffer with it, so what follows it would have to be copied. */
    const struct request_parser *parser = &connection->parser;
    if (parser->arguments_left == 1 && parser->bulk_size >= REQUEST_LARGE &&
        claimed_size(connection) > 0) {
        most = min_u64(most, claimed_size(connection));
    }
    const bool has_room =
        fit_input_to_value(connection) &&
        transport_room_in(&connection->in, room_wanted(connection, most, is_burst), call);
    call->size = most < call->size ? most : call->size;
    return has_room;
}

/* Notes the result of a receive. True if it has brought requests. May close the connection. */
static bool note_received(struct connection *connection, const struct transfer *transfer)
{
    struct worker *worker = connection->worker;
    const ssize_t got = transfer->call.result;
    if (TORC_UNLIKELY(got <= 0)) {
        if (got == 0) {
            connection->half_closed = true;
            client_queue_note_hang_up(connection);
        } else if (got != -EAGAIN) {
            (void)drain_or_close(connection);
        }
        return false;
    }
    if (TORC_UNLIKELY(connection->large.skip > 0)) { /* bytes of an argument that was refused */
        connection->large.skip -= (uint64_t)got;
        return false;
    }
    if (TORC_UNLIKELY(stat_read(&connection->session.bytes_in) == 0) &&
        arrival_divert(connection, (struct bytes){transfer->call.data, (size_t)got})) {
        connection_close(connection);
        return false;
    }
    connection->large.is_burst = (size_t)got == transfer->call.size;
    stat_add(&worker->stats.bytes_in, (uint64_t)got);
    stat_add(&connection->session.bytes_in, (uint64_t)got);
    if (!transfer->shared) {
        buf_commit(&connection->in, (size_t)got);
    }
    if (!transfer->shared || got >= LEDGER_SMALL) {
        large_request_note_read(connection, (size_t)got);
    }
    return true;
}

static void on_received(struct transfer *transfers, size_t count)
{
    struct client_input inputs[TRANSPORT_BATCH_MAX];
    size_t input_count = 0;
    for (const struct transfer *at = transfers; at < transfers + count; at++) {
        struct connection *connection = at->transport == NULL ? NULL : at->transport->context;
        if (connection != NULL && note_received(connection, at)) {
            inputs[input_count++] = at->shared
                                        ? (struct client_input){.connection = connection,
                                                                .data = at->call.data,
                                                                .size = (size_t)at->call.result,
                                                                .borrowed = true}
                                        : client_input_kept(connection);
        }
    }
    if (input_count > 0) {
        client_batch_run(inputs, input_count);
    }
}

static const struct transport_owner client_owner = {
    .room = find_room, .received_many = on_received, .output = next_output, .sent = on_sent};
