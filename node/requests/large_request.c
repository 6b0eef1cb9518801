#include "node/requests/large_request.h"

#include "base/limits.h"
#include "base/list.h"
#include "node/core/worker.h"
#include "node/memory/intake.h"
#include "node/requests/connection.h"
#include "node/requests/refuse.h"
#include "node/requests/replies.h"
#include "node/resp/reply.h"

#include <assert.h>

#define LEVEL_MANY_ARGUMENTS 1 /* see ring/feature_level.h */

/* A node takes the way of large requests with all that only nodes of that level accept. */
static_assert(REQUEST_ARGUMENTS_LEVEL_0 == REQUEST_ARGUMENTS_MAX ||
                  REQUEST_ARGUMENTS_LEVEL_0 >= REQUEST_LARGE / 6, /* "$0\r\n\r\n" */
              "a request with more arguments is large");

/* The size of the request as far as it is known, with what the parser needs for its arguments: for
 * short ones that is more than they have themselves. */
static uint64_t size_so_far(const struct connection *connection)
{
    const struct request_parser *parser = &connection->parser;
    uint64_t parsed = parser->parsed.count * (uint64_t)REQUEST_ARGUMENT_COST;
    uint64_t got = buf_size(&connection->in);
    uint64_t end = parser->bulk_size > 0 ? parser->offset + (uint64_t)parser->bulk_size + 2 : got;
    return (end > got ? end : got) + parsed;
}

/* Drops what has come of the argument that is being read, and lets the parser see an empty one, so
 * that it finds the end of the request. False: the request is large by the number of its arguments.
 */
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

/* Replies with the error now, and closes the connection: the end of the request is not known. */
static void refuse_and_close(struct connection *connection)
{
    large_request_refuse(connection);
    replies_seal(connection);
    session_end(&connection->session);
    connection->refused = true;
    buf_reset(&connection->in, 0);
    request_parser_deinit(&connection->parser);
    request_parser_init(&connection->parser);
}

static void set_waiting(struct connection *connection, bool waited, bool waits)
{
    struct worker *worker = connection->worker;
    connection->large.waits = waits;
    if (waits && !waited) {
        LIST_APPEND(worker->room_waiters, connection, large.next, large.previous);
    } else if (!waits && waited) {
        LIST_REMOVE(worker->room_waiters, connection, large.next, large.previous);
    }
}

bool burst_must_pause(struct connection *connection)
{
    struct node *node = connection->worker->node;
    struct ledger_waiter *waiter = &connection->large.waiter;
    const bool waited = waiter->since_ms != 0;
    const bool waits = intake_must_pause(node, waiter);
    if (!waits) {
        ledger_stop_waiting(node, waiter);
    }
    set_waiting(connection, waited, waits);
    return waits;
}

enum large_step large_request_step(struct connection *connection)
{
    struct worker *worker = connection->worker;
    struct large_request *large = &connection->large;
    if (large->skip > 0) {
        return LARGE_SKIP;
    }
    const bool waited = large->waiter.since_ms != 0;
    const enum intake_answer answer = intake_ask(worker, &large->intake, ACCOUNT_CLIENT_REQUESTS,
                                                 size_so_far(connection), &large->waiter);
    set_waiting(connection, waited, answer == INTAKE_WAIT);
    if (answer != INTAKE_REFUSE) {
        return large->waits ? LARGE_WAITS : LARGE_READ;
    }
    ledger_release(worker->node, &large->intake);
    large->refused = drop_argument(connection);
    if (!large->refused) {
        refuse_and_close(connection);
    }
    return large->refused ? LARGE_SKIP : LARGE_WAITS;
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

bool large_request_must_wait_for_upgrade(struct connection *connection, size_t argument_count)
{
    if (argument_count <= REQUEST_ARGUMENTS_LEVEL_0 ||
        node_feature_level(connection->worker->node) >= LEVEL_MANY_ARGUMENTS) {
        return false;
    }
    reply_refusal(connection, "ERR more than 1048576 arguments are accepted once every node of the "
                              "cluster runs this release");
    return true;
}

void large_request_end(struct connection *connection)
{
    struct worker *worker = connection->worker;
    struct large_request *large = &connection->large;
    if (large->waiter.since_ms != 0) {
        large->waits = false;
        LIST_REMOVE(worker->room_waiters, connection, large.next, large.previous);
        ledger_stop_waiting(worker->node, &large->waiter);
    }
    ledger_release(worker->node, &large->intake);
}

void large_requests_tick(struct worker *worker)
{
    for (struct connection *at = worker->room_waiters, *next; at != NULL; at = next) {
        next = at->large.next;
        const bool is_large = buf_size(&at->in) >= CONNECTION_READ_TRUST;
        if (!is_large && at->large.intake.bytes == 0 && burst_must_pause(at)) {
            continue;
        }
        at->large.waits = false;
        if (!is_large) {
            large_request_end(at); /* what it had sent was executed meanwhile */
        }
        transport_want_receive(&at->transport);
    }
}
