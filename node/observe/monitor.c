/*
 * A client that has sent MONITOR. A timer reads the feed of this node for it, and on the client
 * port also those of the other nodes: see monitored.h. One thread: the client's worker.
 */
#include "base/error.h"
#include "node/bus/links.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/peers.h"
#include "node/observe/monitored.h"
#include "node/observe/observe.h"
#include "node/os/clock.h"
#include "node/requests/client_index.h"
#include "node/requests/connection.h"
#include "node/requests/dispatch.h"
#include "node/requests/late_reply.h"
#include "node/requests/replies.h"
#include "node/requests/unread.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"

#include <stdlib.h>

#define READ_PERIOD_SECONDS 0.02
#define ANSWER_LIMIT_MS 2000

/* The feed of another node. */
struct source {
    struct link_request request; /* must be first */
    struct monitor *monitor;     /* NULL unless the request is in flight */
    uint64_t position;
    struct buf command; /* borrowed by the link */
};

struct monitor {
    struct worker *worker;
    struct connection *connection; /* NULL once the client is gone; then the last answer frees it */
    struct late_reply *reply;      /* to MONITOR, until every node has started its feed */
    ev_timer timer;
    uint64_t position;                 /* in this node's feed */
    struct source *sources[NODES_MAX]; /* by peer; NULL until needed */
    size_t in_flight;
};

static void destroy(struct monitor *monitor)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        if (monitor->sources[i] != NULL) {
            buf_deinit(&monitor->sources[i]->command);
            free(monitor->sources[i]);
        }
    }
    free(monitor);
}

static void send_lines(struct monitor *monitor, struct bytes lines)
{
    if (monitor->connection != NULL && lines.size > 0 &&
        unread_has_room(monitor->connection, lines.size)) {
        replies_tell_bytes(monitor->connection, lines);
    }
}

/* ---- the feeds of other nodes ---- */

static bool parse_answer(struct bytes answer, uint64_t *position, struct bytes *lines)
{
    struct bytes rest;
    struct bytes number;
    if (element_size(answer) == 0 || *answer.data != '*' || element_number(answer, &rest) != 2) {
        return false;
    }
    const size_t size = element_size(rest);
    return reply_read_bulk((struct bytes){rest.data, size}, &number) &&
           reply_read_bulk((struct bytes){rest.data + size, rest.size - size}, lines) &&
           parse_uint64(number, position);
}

/* After a failure the position stays, so the next request fetches the same lines. */
static void on_answer(struct link_request *request, int result, const struct frame *frame)
{
    struct source *source = (struct source *)request;
    struct monitor *monitor = source->monitor;
    struct bytes lines;
    source->monitor = NULL;
    if (result == TORC_OK && parse_answer(frame->payload, &source->position, &lines)) {
        send_lines(monitor, lines);
    }
    if (--monitor->in_flight > 0) {
        return;
    }
    struct late_reply *reply = monitor->reply;
    monitor->reply = NULL;
    if (monitor->connection == NULL) {
        destroy(monitor);
    }
    if (reply != NULL) {
        buf_append_text(&reply->bytes, "+OK\r\n");
        late_reply_finish(reply);
    }
}

static void ask_peer(struct monitor *monitor, uint16_t peer)
{
    if (monitor->sources[peer] == NULL) {
        monitor->sources[peer] = calloc(1, sizeof(struct source));
    }
    struct source *source = monitor->sources[peer];
    struct link *link = links_get(monitor->worker->links, peer);
    if (source == NULL || link == NULL || source->monitor != NULL) {
        return;
    }
    char position[NUMBER_INT64_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("torc.monitor"),
                                 {position, format_uint64(position, source->position)}};
    buf_reset(&source->command, SIZE_MAX);
    request_append(&source->command, 2, argv);
    source->request.deadline_ms = clock_monotonic_ms() + ANSWER_LIMIT_MS;
    source->request.done = on_answer;
    if (!source->command.failed &&
        link_send(link, &source->request, FRAME_NO_SLOT, 0, (struct bytes){NULL, 0},
                  buf_bytes(&source->command)) == TORC_OK) {
        source->monitor = monitor;
        monitor->in_flight++;
    }
}

static void ask_peers(struct monitor *monitor)
{
    struct node *node = monitor->worker->node;
    const struct view *view = worker_view(monitor->worker);
    if (view == NULL || view->level < OBSERVE_LEVEL) {
        return;
    }
    for (size_t i = 0; i < view->node_count; i++) {
        const struct node_id *id = &view->nodes[i].id;
        const bool asked = view->nodes[i].status != NODE_DOWN && !node_id_equal(id, &node->id);
        const struct peer *peer = asked ? peers_get(node->peers, id) : NULL;
        if (peer != NULL) {
            ask_peer(monitor, peer->index);
        }
    }
}

/* ---- the client ---- */

static void read_feeds(struct monitor *monitor)
{
    struct buf lines = {0};
    monitored_read(monitor->worker->node, &monitor->position, &lines);
    if (!lines.failed) {
        send_lines(monitor, buf_bytes(&lines));
    }
    buf_deinit(&lines);
    if (monitor->connection->session.access == ACCESS_ANY) {
        ask_peers(monitor);
    }
}

static void on_timer(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct monitor *monitor = timer->data;
    /* A monitor sends nothing, but --idle-timeout must not close it. */
    atomic_store(&monitor->connection->session.last_active_ms, clock_wall_ms());
    if (monitor->reply == NULL) {
        read_feeds(monitor);
    }
}

void monitor_command(struct call *call)
{
    struct worker *worker = call->worker;
    struct connection *connection = client_index_find(worker->client_index, call->session->id);
    if (connection == NULL || call->session->monitor != NULL) {
        reply_error(call->reply, "ERR MONITOR is not allowed in this context");
        return;
    }
    struct monitor *monitor = calloc(1, sizeof(*monitor));
    if (monitor == NULL) {
        call_reply_no_memory(call);
        return;
    }
    monitor->worker = worker;
    monitor->connection = connection;
    call->session->monitor = monitor;
    atomic_fetch_or(&call->session->modes, SESSION_MONITOR);
    ev_timer_init(&monitor->timer, on_timer, READ_PERIOD_SECONDS, READ_PERIOD_SECONDS);
    monitor->timer.data = monitor;
    ev_timer_start(worker->loop, &monitor->timer);
    read_feeds(monitor);
    monitor->reply = monitor->in_flight > 0 ? late_reply_begin(call) : NULL;
    if (monitor->reply == NULL) {
        reply_ok(call->reply);
    }
}

static enum filtered before(struct connection *connection, const struct prepared *prepared,
                            struct reply_writer *writer)
{
    const unsigned modes = atomic_load_explicit(&connection->session.modes, memory_order_relaxed);
    if ((modes & (SESSION_MONITOR | SESSION_MONITORED)) == 0 || !prepared_is_lawful(prepared)) {
        return FILTER_PASS;
    }
    const unsigned on_keys = COMMAND_READONLY | COMMAND_WRITE | COMMAND_SCRIPT;
    if ((modes & SESSION_MONITOR) != 0 && (prepared->command->flags & on_keys) != 0) {
        reply_error(writer, "ERR a monitor cannot use keys: send RESET first");
        return FILTER_ANSWERED;
    }
    monitored_add(connection->worker->node, &connection->session, prepared);
    return FILTER_PASS;
}

static void ended(struct node *node, struct session *session)
{
    (void)node;
    struct monitor *monitor = session->monitor;
    if (monitor == NULL) {
        return;
    }
    session->monitor = NULL;
    atomic_fetch_and(&session->modes, ~(unsigned)SESSION_MONITOR);
    ev_timer_stop(monitor->worker->loop, &monitor->timer);
    monitor->connection = NULL;
    if (monitor->in_flight == 0) {
        destroy(monitor);
    }
}

const struct session_filter monitor_filter = {.before = before, .ended = ended};
