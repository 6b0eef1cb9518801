#include "node/requests/replies/async_reply.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/machine/abandon.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/order.h"
#include "node/requests/replies/replies.h"

#include <stddef.h>
#include <stdlib.h>

struct request *async_request_begin(struct call *call)
{
    struct worker *worker = call->worker;
    if (call->sequel == NULL) {
        return NULL;
    }
    struct request *request = request_create(worker, &client_requester);
    if (request != NULL) {
        request->protocol = call->reply->protocol;
        call->outcome = CALL_REPLIES_LATER;
        call->sequel->request = request;
    }
    return request;
}

void async_request_block(struct request *request, void (*time_out)(struct request *request),
                         void *context)
{
    request->context = context;
    request_edit_rare(request)->time_out = time_out;
}

void async_request_finish(struct request *request)
{
    struct connection *client = request->connection;
    struct buf *reply = &request->answer.bytes;
    if (client != NULL && connection_unblock(client) == SESSION_UNBLOCK_ERROR) {
        buf_reset(reply, 0);
        buf_append_text(reply, "-" REQUEST_UNBLOCKED "\r\n");
        command_stats_failed(&request->worker->command_stats,
                             atomic_load(&client->session.last_command));
    }
    if (bytes_begin_with(buf_bytes(reply), BYTES_LITERAL("-"))) {
        worker_count_lasting_errors(request->worker, buf_bytes(reply), 1);
    }
    request_finish(request);
}

struct async_reply *async_reply_begin(struct call *call)
{
    struct async_reply *pending = calloc(1, sizeof(*pending));
    struct request *request = pending == NULL ? NULL : async_request_begin(call);
    if (request == NULL) {
        free(pending);
        return NULL;
    }
    request_wait(request, WAIT_NODE);
    pending->worker = call->worker;
    pending->request = request;
    session_who(call->session, pending->who);
    return pending;
}

void async_reply_push(struct connection *connection, struct request *request)
{
    request->silent =
        connection->session.reply_mode != REPLY_ON && !order_is_subscription(request->command);
    const bool blocks = request_rare(request)->time_out != NULL;
    if (blocks || (request->wait == WAIT_NODE && !order_is_subscription(request->command))) {
        connection->blocked = request;
        connection->session.halted = true;
    }
    if (blocks) {
        connection_show_blocked(connection);
    }
    replies_push(connection, request);
    if (request->state == STATE_NEW) {
        request_finish(request); /* it waits only for replicas, or for its turn to publish */
    } else if (request->state == STATE_COMMITTED) {
        client_requester.deliver(request); /* its message is already published */
    }
}

void async_reply_give(struct async_reply *pending)
{
    struct worker *worker = pending->worker;
    mailbox_post(&worker->async_replies, &pending->mail);
    worker_wake(worker);
}

bool async_reply_is_abandoned(const struct async_reply *pending)
{
    return request_is_abandoned(pending->request);
}

void async_reply_finish(struct async_reply *pending)
{
    struct request *request = pending->request;
    buf_deinit(&request->answer.bytes);
    request->answer.bytes = pending->bytes;
    free(pending);
    async_request_finish(request);
}

void async_replies_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->async_replies);
    while (mail != NULL) {
        struct async_reply *pending =
            (struct async_reply *)(void *)((char *)mail - offsetof(struct async_reply, mail));
        mail = mail->next;
        async_reply_finish(pending);
    }
}
