#include "node/requests/late_reply.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/requests/advance.h"
#include "node/requests/asker.h"
#include "node/requests/connection.h"
#include "node/requests/operation.h"
#include "node/requests/replies.h"

#include <stddef.h>
#include <stdlib.h>

struct operation *late_operation_begin(struct call *call)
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

struct late_reply *late_reply_begin(struct call *call)
{
    struct late_reply *late = calloc(1, sizeof(*late));
    struct operation *operation = late == NULL ? NULL : late_operation_begin(call);
    if (operation == NULL) {
        free(late);
        return NULL;
    }
    operation_wait(operation, WAIT_NODE);
    late->worker = call->worker;
    late->operation = operation;
    return late;
}

void late_reply_push(struct connection *connection, struct operation *operation)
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

void late_reply_give(struct late_reply *late)
{
    struct worker *worker = late->worker;
    mailbox_post(&worker->late_replies, &late->mail);
    worker_wake(worker);
}

void late_reply_finish(struct late_reply *late)
{
    struct operation *operation = late->operation;
    buf_deinit(&operation->answer.bytes);
    operation->answer.bytes = late->bytes;
    free(late);
    if (operation->connection != NULL) {
        connection_unblock(operation->connection);
    }
    operation_finish(operation);
}

void late_replies_collect(struct worker *worker)
{
    struct mail *mail = mailbox_take(&worker->late_replies);
    while (mail != NULL) {
        struct late_reply *late =
            (struct late_reply *)(void *)((char *)mail - offsetof(struct late_reply, mail));
        mail = mail->next;
        late_reply_finish(late);
    }
}
