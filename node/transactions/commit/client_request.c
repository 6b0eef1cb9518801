/* What a coordinator reads from the client's request: its plan, its scripts, and whether a node
 * that is out of memory refuses it. */
#include "node/commands/handlers.h"
#include "node/memory/memory.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/batch/full_node.h"
#include "node/transactions/batch/only_reads.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/plan/probe.h"

#include <string.h>

static unsigned script_kind_of(const struct command *command)
{
    return command == NULL || (command->flags & COMMAND_SCRIPT) == 0 ? 0
           : command->state == STATE_FUNCTIONS                       ? KIND_FUNCTION
                                                                     : KIND_SCRIPT;
}

/* The kinds of scripts in the batch, as bits of enum script_kind. */
static unsigned script_kinds_of_batch(const struct coordinator *self)
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    unsigned kinds = 0;
    batch_reader_init(&reader, self->argv, self->argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    while (batch_next(&reader, &argv, &argc)) {
        kinds |= script_kind_of(command_find(self->worker->node->commands, *argv));
    }
    return kinds;
}

void client_request_parse(struct coordinator *self)
{
    struct request *request = self->request;
    const struct buf *text = &request->text;
    const struct plan_origin origin = {
        .worker = self->worker,
        .groups = request->groups,
        .home = request->slot,
        .reads = request_reads(request),
        .database = request->database,
        .protocol = request->protocol,
        .direct = self->direct,
        .flushed = &self->flushed,
        .is_large = self->is_long,
        .caution = misses_have_events(self->worker->node) ? CAUTION_AWAITS_ALL : CAUTION_NONE,
        .clock = &self->clock};
    if (!request_parse_whole(buf_head(text), buf_size(text), &self->arguments)) {
        return;
    }
    /* Skip the torc.all.* name and the routing key. A script that is restarted here has neither. */
    const size_t first = (request->command->flags & COMMAND_TOGETHER) != 0 ? 2 : 0;
    self->argv = self->arguments.items + first;
    self->argc = self->arguments.count - first;
    self->plan = transaction_plan_create(&origin, self->argv, self->argc);
    self->only_reads = arguments_only_read(self->worker->node->commands, self->argv, self->argc);
    const struct command *command = command_find(self->worker->node->commands, *self->argv);
    if (self->plan != NULL && command != NULL) {
        self->may_grow = (command->flags & COMMAND_DENYOOM) != 0;
        self->scripts.watch.kinds = command->handler == torc_batch_command
                                        ? script_kinds_of_batch(self)
                                        : script_kind_of(command);
    }
}

bool client_request_survives_full_node(struct coordinator *self)
{
    if (self->is_full || full_node_refuses(self->worker, ADMITS_NONE, self->request->database,
                                           self->argv, self->argc)) {
        return false;
    }
    self->is_full = true;
    plan_set_full(self->plan);
    return true;
}

const char *client_request_refusal(struct coordinator *self)
{
    const char *error = self->may_grow ? full_tenant_refusal(self->worker, self->request->database,
                                                             self->argv, self->argc)
                                       : NULL;
    /* The values of a large request may be for other nodes, so only its steps are judged. */
    return error != NULL || !self->may_grow || self->is_full || self->is_long ||
                   memory_admit(self->worker, self->head.slot, NULL, 0, 0) != ADMITS_NONE ||
                   client_request_survives_full_node(self)
               ? error
               : NO_MEMORY_ERROR;
}
