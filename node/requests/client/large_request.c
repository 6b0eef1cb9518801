#include "node/requests/client/large_request.h"

#include "base/limits.h"
#include "base/list.h"
#include "node/core/worker.h"
#include "node/memory/intake.h"
#include "node/os/clock.h"
#include "node/requests/machine/connection.h"
#include "node/requests/replies/refuse.h"
#include "node/requests/replies/replies.h"

#include <assert.h>

#define BURST_WAIT_MS 100 /* then read a little anyway: a connection may serve many users */
#define IDLE_STEP_MS 5    /* a longer gap between checks is the worker's delay, not the client's */

/* Only the path for large requests checks whether older nodes accept the number of arguments. */
static_assert(REQUEST_ARGUMENTS_LEVEL_0 == REQUEST_ARGUMENTS_MAX ||
                  REQUEST_ARGUMENTS_LEVEL_0 >= REQUEST_LARGE / 6, /* "$0\r\n\r\n" */
              "a request with more arguments is large");

/* The known size of the request so far, plus the parser's memory for its arguments. For short
 * arguments, that memory exceeds their own size. */
static uint64_t size_so_far(const struct connection *connection)
{
    const struct request_parser *parser = &connection->parser;
    uint64_t parsed = parser->parsed.count * (uint64_t)REQUEST_ARGUMENT_COST;
    uint64_t got = buf_size(&connection->in);
    uint64_t end = parser->bulk_size > 0 ? parser->offset + (uint64_t)parser->bulk_size + 2 : got;
    return (end > got ? end : got) + parsed;
}

/* Drops the argument that is being read, and lets the parser see an empty one, so that it still
 * finds the end of the request. False: there is no such argument; the request is large because it
 * has many. */
static bool drop_argument(struct connection *connection)
{
    struct request_parser *parser = &connection->parser;
    struct buf kept = {0};
    size_t came = buf_size(&connection->in) - parser->offset;
    size_t size = parser->bulk_size > 0 ? (size_t)parser->bulk_size : 0;
    if (size <= came) {
        return false;
    }
    connection->large.skip = size - came;
    parser->bulk_size = 0;
    buf_append(&kept, buf_head(&connection->in), parser->offset);
    buf_deinit(&connection->in);
    connection->in = kept;
    return true;
}

static void update_list(struct connection *connection)
{
    struct large_request *large = &connection->large;
    const bool listed = large->waits || large->buffer.bytes > 0;
    if (listed && !large->listed) {
        LIST_APPEND(connection->worker->room_waiters, connection, large.next, large.previous);
    } else if (!listed && large->listed) {
        LIST_REMOVE(connection->worker->room_waiters, connection, large.next, large.previous);
    }
    large->listed = listed;
}

static void release_buffer(struct connection *connection)
{
    ledger_release(connection->worker->node, &connection->large.buffer);
    connection->large.is_executed = false;
    connection->large.idle_ms = 0;
    update_list(connection);
}

/* Refuses the request and frees its memory. If dropping the present argument is not enough, closes
 * the connection. */
static void refuse_arriving(struct connection *connection, size_t kept_max)
{
    large_request_end(connection);
    connection->large.refused = connection->parser.offset <= kept_max && drop_argument(connection);
    if (!connection->large.refused) {
        large_request_refuse_and_close(connection, INTAKE_ERROR);
    }
}

static enum intake_answer ask_for_large(struct connection *connection)
{
    struct worker *worker = connection->worker;
    struct large_request *large = &connection->large;
    const enum intake_answer answer = intake_ask(worker, &large->intake, ACCOUNT_CLIENT_REQUESTS,
                                                 size_so_far(connection), &large->waiter);
    if (large->intake.bytes > 0 && large->intake.filled == 0) {
        release_buffer(connection);
        ledger_fill(worker->node, &large->intake, buf_size(&connection->in));
    }
    return answer;
}

/* Asks for memory to read on. Sets *reserved to the input size that the reservation covers. */
static enum intake_answer ask(struct connection *connection, uint64_t *reserved)
{
    struct node *node = connection->worker->node;
    struct large_request *large = &connection->large;
    const size_t got = buf_size(&connection->in);
    if (got >= CONNECTION_READ_TRUST) {
        *reserved = CONNECTION_INPUT_MAX;
        return ask_for_large(connection);
    }
    /* A stalled or blocked client's input holds complete requests, which need no more memory. */
    const bool is_arriving = got > 0 && !connection->stalled && connection->blocked == NULL;
    const uint64_t size = is_arriving ? size_so_far(connection) : 0;
    *reserved = size < INTAKE_SIZE_MIN ? size : INTAKE_SIZE_MIN;
    if (large->waiter.is_queued &&
        (size <= INTAKE_SMALL || large->waiter.account != ACCOUNT_CLIENT_BUFFERS)) {
        ledger_stop_waiting(node, &large->waiter); /* its input was executed meanwhile */
    }
    if (size > INTAKE_SMALL) {
        if (large->is_executed) {
            release_buffer(connection);
        }
        return intake_ask_for_buffer(node, &large->buffer, *reserved, got, &large->waiter);
    }
    /* Evicted keys free their pages only after compaction, which a burst of writes would outrun. */
    if (large->is_burst && ledger_is_reclaiming(&node->ledger) &&
        ledger_wait(node, &large->waiter) <= BURST_WAIT_MS) {
        return INTAKE_WAIT;
    }
    ledger_stop_waiting(node, &large->waiter);
    return INTAKE_READ;
}

enum large_step large_request_step(struct connection *connection, size_t *size)
{
    const struct node *node = connection->worker->node;
    struct large_request *large = &connection->large;
    uint64_t reserved = 0;
    const enum intake_answer answer = large->skip > 0 ? INTAKE_READ : ask(connection, &reserved);
    large->waits = answer == INTAKE_WAIT;
    update_list(connection);
    if (answer == INTAKE_REFUSE) {
        refuse_arriving(connection, SIZE_MAX);
    }
    if (large->skip > 0) {
        *size = (size_t)large->skip;
        return LARGE_SKIP;
    }
    const size_t got = buf_size(&connection->in);
    *size = ledger_mark(node, MARK_LIMIT) == 0
                ? SIZE_MAX
                : (reserved > got ? (size_t)reserved - got : 0) +
                      (intake_is_short(&node->ledger) ? INTAKE_SMALL : TRANSPORT_SHARE_MAX);
    return answer == INTAKE_READ ? LARGE_READ : LARGE_WAITS;
}

void large_request_note_read(struct connection *connection, size_t size)
{
    struct large_request *large = &connection->large;
    const bool is_buffered = large->buffer.bytes > 0 && !large->is_executed;
    large->idle_ms = 0;
    ledger_fill(connection->worker->node, is_buffered ? &large->buffer : &large->intake, size);
}

/* The reservation lasts until the reply: it also covers the request's copies in links and
 * streams. */
void large_request_note_sent(struct connection *connection)
{
    struct buf *in = &connection->in;
    const size_t spare =
        intake_is_short(&connection->worker->node->ledger) ? INTAKE_SMALL : TRANSPORT_SHARE_MAX;
    /* Shrink the buffer, which the next request now uses. */
    if (in->capacity > 2 * (buf_size(in) + spare)) {
        struct buf kept = {0};
        buf_append(&kept, buf_head(in), buf_size(in));
        buf_deinit(kept.failed ? &kept : in);
        *in = in->data == NULL ? kept : *in;
    }
    if (connection->first == NULL || connection->blocked != NULL) {
        release_buffer(connection);
    }
}

static void reply_refusal(struct connection *connection, const char *error)
{
    struct worker *worker = connection->worker;
    struct session *session = &connection->session;
    const bool replies = session->reply_mode == REPLY_ON;
    worker->chunk.count += replies;
    refuse_with(connection, NULL, replies ? &worker->chunk.bytes : NULL, error);
    if (session->reply_mode == REPLY_SKIP_NEXT) {
        session->reply_mode = REPLY_ON;
    }
}

void large_request_refuse(struct connection *connection)
{
    connection->large.refused = false;
    reply_refusal(connection, INTAKE_ERROR);
}

void large_request_refuse_and_close(struct connection *connection, const char *error)
{
    large_request_end(connection);
    connection->large.refused = false;
    connection->large.skip = 0;
    reply_refusal(connection, error);
    replies_seal(connection);
    session_end(&connection->session);
    connection->refused = true;
    connection->stalled = false;
    buf_reset(&connection->in, 0);
    request_parser_deinit(&connection->parser);
    request_parser_init(&connection->parser);
}

bool large_request_must_wait_for_upgrade(struct connection *connection, size_t argument_count)
{
    if (argument_count <= REQUEST_ARGUMENTS_LEVEL_0 ||
        node_may_use(connection->worker->node, FEATURE_MANY_ARGUMENTS)) {
        return false;
    }
    reply_refusal(connection, "ERR more than 1048576 arguments are accepted once every node of the "
                              "cluster runs this release");
    return true;
}

void large_request_end(struct connection *connection)
{
    struct node *node = connection->worker->node;
    struct large_request *large = &connection->large;
    large->waits = false;
    ledger_stop_waiting(node, &large->waiter);
    ledger_release(node, &large->intake);
    release_buffer(connection);
}

/* Refuses a half-received request whose sender has stalled, if others wait for its memory. */
static void watch_stall(struct connection *connection, uint64_t now_ms)
{
    struct node *node = connection->worker->node;
    struct large_request *large = &connection->large;
    const uint64_t passed_ms = now_ms - large->looked_ms;
    large->looked_ms = now_ms;
    large->idle_ms += passed_ms < IDLE_STEP_MS ? passed_ms : IDLE_STEP_MS;
    if (connection->blocked != NULL) {
        release_buffer(connection); /* the command may block for ever */
    } else if (ledger_has_queue(&node->ledger, ACCOUNT_CLIENT_BUFFERS) &&
               !intake_may_stall(node, &large->buffer, large->idle_ms,
                                 connection->parser.bulk_size > INTAKE_SMALL) &&
               connection->transport.reading && !connection->stalled && !large->waits) {
        refuse_arriving(connection, INTAKE_SMALL);
        connection_want_flush(connection);
    }
}

void large_requests_tick(struct worker *worker)
{
    const uint64_t now_ms = worker->room_waiters == NULL ? 0 : clock_monotonic_ms();
    for (struct connection *at = worker->room_waiters, *next; at != NULL; at = next) {
        next = at->large.next;
        size_t size;
        if (at->large.waits) {
            at->large.idle_ms = buf_size(&at->in) < CONNECTION_READ_TRUST ? 0 : at->large.idle_ms;
            if (large_request_step(at, &size) != LARGE_WAITS || !at->large.waits) {
                transport_want_receive(&at->transport);
            }
        }
        if (at->large.buffer.filled > 0 && !at->large.is_executed) {
            watch_stall(at, now_ms);
        }
    }
}
