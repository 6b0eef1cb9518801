#include "node/transactions/blocking/node_request.h"

#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/request.h"
#include "node/transactions/blocking/slot_query.h"

#include <stdlib.h>

#define INVALID "ERR torc.slots takes terms of waiting, and a command that looks or waits"

struct node_request {
    struct wait_parent parent;
    struct slot_query query;
    struct slot_replies replies;
};

/* A valid torc.slots never reaches this handler: node_request_serve executes it. */
void torc_slots_command(struct call *call)
{
    reply_error(call->reply, INVALID);
}

static void destroy(void *owner)
{
    struct node_request *self = owner;
    slot_query_deinit(&self->query);
    buf_deinit(&self->replies.pairs);
    free(self);
}

static void take_child(void *owner, struct request *child)
{
    slot_query_take_child(&((struct node_request *)owner)->query, child);
}

static void take_slot_reply(void *owner, const struct slot_reply *reply)
{
    slot_replies_add(&((struct node_request *)owner)->replies, reply->slot, reply->bytes);
}

static void respond(void *owner)
{
    struct node_request *self = owner;
    if (self->parent.blocks && self->replies.count == 0) {
        wait_parent_time_out(&self->parent);
        return;
    }
    slot_replies_finish(&self->replies, &self->parent.reply);
    request_finish(wait_parent_end(&self->parent));
}

bool node_request_serve(struct request *request)
{
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc) + 1;
    const struct command *command = command_find(request->worker->node->commands, *argv);
    argc--;
    if (command == NULL || !slot_query_accepts(command_resolve(command, argv, argc), argv, argc)) {
        request_fail(request, INVALID);
        return true;
    }
    struct node_request *self = calloc(1, sizeof(*self));
    if (self == NULL) {
        return false;
    }
    self->parent = (struct wait_parent){
        .join = {.owner = self, .take_reply = take_child, .done = respond}, .destroy = destroy};
    self->query = (struct slot_query){.parent = &self->parent, .take = take_slot_reply};
    wait_parent_begin(&self->parent, request);
    slot_query_start(&self->query, argv, argc);
    return true;
}
