#include "node/requests/async_reply.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/advance.h"
#include "node/requests/asker.h"
#include "node/requests/connection.h"
#include "node/requests/operation.h"
#include "node/requests/replies.h"

#include <stddef.h>
#include <stdlib.h>

struct operation *async_operation_begin(struct call *call)
{
    struct worker *worker = call->worker;
    if (call->sequel == NULL) {
        return NULL;
    }
    struct operation *operation = operation_create(worker, &client_asker);
    if (operation != NULL) {
        operation->protocol = call->reply->protocol;
        call->outcome = CALL_REPLIES_LATER;
        call->sequel->operation = operation;
    }
    return operation;
}

struct async_reply *async_reply_begin(struct call *call)
{
    struct async_reply *pending = calloc(1, sizeof(*pending));
    struct operation *operation = pending == NULL ? NULL : async_operation_begin(call);
    if (operation == NULL) {
        free(pending);
        return NULL;
    }
    operation_wait(operation, WAIT_NODE);
    pending->worker = call->worker;
    pending->operation = operation;
    return pending;
}

void async_reply_push(struct connection *connection, struct operation *operation)
{
    operation->silent = connection->session.reply_mode != REPLY_ON;
    if (operation->wait == WAIT_NODE) {
        connection->blocked = operation;
        connection->session.halted = true;
    }
    replies_push(connection, operation);
    if (operation->state == STATE_NEW) {
        operation_finish(operation); /* it waits only for replicas, or for its turn to publish */
    } else if (operation->state == STATE_COMMITTED) {
        client_asker.deliver(operation); /* its message has left */
    }
}

void async_reply_give(struct async_reply *pending)
{
    struct worker *worker = pending->worker;
    mailbox_post(&worker->async_replies, &pending->mail);
    worker_wake(worker);
}

void async_reply_finish(struct async_reply *pending)
{
    struct operation *operation = pending->operation;
    buf_deinit(&operation->answer.bytes);
    operation->answer.bytes = pending->bytes;
    free(pending);
    if (operation->connection != NULL) {
        connection_unblock(operation->connection);
    }
    operation_finish(operation);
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
