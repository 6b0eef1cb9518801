#include "node/requests/replies.h"

#include "base/list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/connection.h"
#include "node/requests/operation.h"

#define TOLD_IN_TURN 32          /* clients that get messages in one round of the loop */
#define CHUNK_KEPT (256u * 1024) /* of the worker's buffer for chunks */

/* ---- clients as askers ---- */

static void deliver(struct operation *operation)
{
    if (TORC_UNLIKELY(operation->silent)) {
        buf_reset(&operation->answer.bytes, 0);
    }
    if (operation->connection == NULL) {
        operation_destroy(operation);
    } else {
        replies_advance(operation->connection);
    }
}

const struct asker client_asker = {.deliver = deliver, .session = asker_session};

/* ---- the queue ---- */

static void append_operation(struct connection *connection, struct operation *operation)
{
    operation->connection = connection;
    if (connection->last != NULL) {
        connection->last->next = operation;
    } else {
        connection->first = operation;
    }
    connection->last = operation;
    connection->pending_count++;
}

/* Moves the replies of the chunk to the output. If nothing is in front of them, a large chunk is
 * sent directly, without copying. If sending fails, writing the rest will show it. */
static void take_chunk(struct connection *connection)
{
    struct answer *chunk = &connection->worker->chunk;
    struct buf *bytes = &chunk->bytes;
    if (buf_size(bytes) >= REPLIES_SENT_MIN && buf_size(&connection->out) == 0 && !bytes->failed) {
        size_t sent = transport_send_now(&connection->transport, buf_bytes(bytes));
        connection_count_sent(connection, sent);
        buf_consume(bytes, sent);
    }
    buf_append(&connection->out, buf_head(bytes), buf_size(bytes));
    connection->out.failed = connection->out.failed || bytes->failed;
    answer_reset(chunk, CHUNK_KEPT);
}

void replies_seal(struct connection *connection)
{
    struct worker *worker = connection->worker;
    struct answer *chunk = &worker->chunk;
    if (buf_size(&chunk->bytes) == 0) {
        answer_reset(chunk, SIZE_MAX); /* for instance if the client wants no replies */
        return;
    }
    if (connection->first == NULL && answer_state(chunk, worker, false) == ACKS_DONE) {
        take_chunk(connection);
        return;
    }
    struct operation *operation = operation_create(worker, &client_asker);
    if (operation == NULL) {
        connection->out.failed = true; /* replies would be missing: close the connection */
        answer_reset(chunk, 0);
        return;
    }
    operation->answer = answer_take(chunk);
    append_operation(connection, operation);
    operation_finish(operation);
}

void replies_seal_late(struct connection *connection, uint64_t wait_ms)
{
    struct operation *last = connection->last;
    replies_seal(connection);
    struct operation *operation = connection->last;
    if (operation != NULL && operation != last && !operation->done) {
        operation->late = true;
        operation->deadline_ms = clock_monotonic_ms() + wait_ms;
    }
}

void replies_push(struct connection *connection, struct operation *operation)
{
    /* The request was counted as part of the chunk, but its reply is not in there. */
    connection->worker->chunk.count--;
    replies_seal(connection);
    append_operation(connection, operation);
}

/* The last awaited reply, not counting that of a blocked command. NULL if there is none. */
static struct operation *last_before_blocked(const struct connection *connection)
{
    struct operation *last = connection->first;
    if (connection->blocked == NULL || last == NULL) {
        return connection->last;
    }
    if (last == connection->blocked) {
        return NULL;
    }
    while (last->next != connection->blocked) {
        last = last->next;
    }
    return last;
}

void replies_tell(struct connection *connection, struct buf *message)
{
    struct operation *last = last_before_blocked(connection);
    connection->out.failed = connection->out.failed || message->failed;
    if (last == NULL) {
        buf_append(&connection->out, buf_head(message), buf_size(message));
    } else if (last->done) {
        struct buf *reply = &last->answer.bytes;
        buf_append(reply, buf_head(message), buf_size(message));
        connection->out.failed = connection->out.failed || reply->failed;
    } else {
        struct operation *told = operation_create(connection->worker, &client_asker);
        if (told == NULL) {
            connection->out.failed = true; /* the client would miss it: close the connection */
        } else {
            told->connection = connection;
            told->answer.bytes = *message;
            told->done = true;
            told->next = last->next;
            last->next = told;
            connection->last = told->next == NULL ? told : connection->last;
            connection->pending_count++;
            buf_init(message);
        }
    }
    buf_deinit(message);
    connection_want_flush(connection);
}

void replies_tell_bytes(struct connection *connection, struct bytes message)
{
    if (TORC_LIKELY(connection->first == NULL)) {
        buf_append(&connection->out, message.data, message.size);
        if (!connection->told) {
            connection->told = true;
            LIST_APPEND(connection->worker->told, connection, told_next, told_previous);
        }
        return;
    }
    struct buf copy = {0};
    buf_append(&copy, message.data, message.size);
    replies_tell(connection, &copy);
}

void replies_forget_told(struct connection *connection)
{
    if (connection->told) {
        connection->told = false;
        LIST_REMOVE(connection->worker->told, connection, told_next, told_previous);
    }
}

void replies_flush_told(struct worker *worker)
{
    for (unsigned i = 0; i < TOLD_IN_TURN && worker->told != NULL; i++) {
        struct connection *connection = worker->told;
        replies_forget_told(connection);
        connection_want_flush(connection);
    }
}

void replies_advance(struct connection *connection)
{
    struct buf *out = &connection->out;
    while (connection->first != NULL && connection->first->done) {
        struct operation *operation = connection->first;
        struct buf *reply = &operation->answer.bytes;
        connection->first = operation->next;
        if (connection->first == NULL) {
            connection->last = NULL;
        }
        connection->pending_count--;
        if (TORC_UNLIKELY(connection->awaited == operation)) {
            connection->awaited = NULL;
        }
        connection->reply_size = (3 * connection->reply_size + buf_size(reply)) / 4;
        if (buf_size(out) == 0 && out->capacity < CONNECTION_KEPT_BYTES && !out->failed) {
            struct buf swapped = *out;
            *out = *reply;
            *reply = swapped;
        } else {
            buf_append(out, buf_head(reply), buf_size(reply));
        }
        operation_destroy(operation);
    }
    if (TORC_UNLIKELY(connection->awaited != NULL) && connection->awaited == connection->first) {
        atomic_store(&connection->worker->view_came, true); /* it may have waited to be the first */
    }
    connection_want_flush(connection);
}
