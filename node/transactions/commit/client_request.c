/*
 * What a coordinator reads from the client's request: its plan, its scripts, and whether it is
 * refused.
 *
 * The reply must be the same as if all keys were in one slot. But the coordinator knows only the
 * tenants, its own node and the home slot. Any other node or slot refuses a step. The coordinator
 * then undoes the transaction, and checks the request as if all slots had that limit. If it passes,
 * it begins again. Its scripts then meet the limit themselves, and no step is refused for it.
 */
#include "node/commands/handlers.h"
#include "node/memory/memory.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/batch/batch_checks.h"
#include "node/transactions/batch/only_reads.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/commit/silent_nodes.h"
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
        .limits = &self->limits,
        .room = &self->room.reservation,
        .is_large = self->is_long,
        .follows_write = request->follows_write,
        .caution = misses_have_events(self->worker->node) ? CAUTION_AWAITS_ALL : CAUTION_NONE,
        .clock = &self->clock};
    if (!request_parse_whole(buf_head(text), buf_size(text), &self->arguments)) {
        return;
    }
    /* Skip the torc.all.* name and the routing key. A script that is restarted here has neither. */
    size_t first = (request->command->flags & COMMAND_TOGETHER) != 0 ? 2 : 0;
    if (request->command->handler == torc_merged_command) {
        first = MERGED_BATCH_AT;
        if (self->arguments.count <= first ||
            !merged_terms_read(self->arguments.items, &self->merged)) {
            return;
        }
    }
    self->argv = self->arguments.items + first;
    self->argc = self->arguments.count - first;
    self->plan = transaction_plan_create(&origin, self->argv, self->argc);
    self->only_reads = arguments_only_read(self->worker->node->commands, self->argv, self->argc);
    const struct command *command = command_find(self->worker->node->commands, *self->argv);
    if (self->plan != NULL && command != NULL) {
        self->command = command;
        self->scripts.watch.kinds = command->handler == torc_batch_command
                                        ? script_kinds_of_batch(self)
                                        : script_kind_of(command);
        step_room_estimate(self);
    }
}

/* A long transaction has too many keys to look at them again and again. */
bool client_request_needs_silent_node(const struct coordinator *self, uint64_t now_ms)
{
    if (self->is_long || !silent_nodes_exist(self->worker, now_ms)) {
        return false;
    }
    const struct command *command =
        self->command == NULL ? NULL : command_resolve(self->command, self->argv, self->argc);
    if (command == NULL || !command_arity_ok(command, self->argc)) {
        return false;
    }
    const size_t end = command_keys_end(command, self->argv, self->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        const uint16_t slot = plan_slot(self->plan, self->argv[i]);
        if (silent_nodes_hold_up(self->worker, slot, self->needs_holds, now_ms)) {
            return true;
        }
    }
    return false;
}

/* Adds the cause to the transaction's limits. False: it is no limit, or they have one of its kind.
 */
static bool add_limit(struct coordinator *self, enum write_refusal cause)
{
    if (cause == WRITE_FILLS_NODE && self->limits.admission == ADMITS_ALL) {
        self->limits.admission = ADMITS_NONE;
        return true;
    }
    if (write_refusal_is_of_slot(cause) && self->limits.of_slot == WRITE_ALLOWED) {
        self->limits.of_slot = cause;
        return true;
    }
    return false;
}

static enum write_refusal check(struct coordinator *self)
{
    return batch_check_writes(self->worker, &self->limits, self->request->database, self->argv,
                              self->argc);
}

/* The home slot stores the decision, so it must take writes even if its keys are only read. A disk
 * that takes deletions takes a decision too, and refuses only a step that adds data. */
void client_request_note_home(struct coordinator *self)
{
    if (self->command == NULL) {
        return;
    }
    const enum write_refusal refusal =
        write_check_slot(self->worker->node, home_of(self), self->command);
    if (refusal != WRITE_NEEDS_DELETIONS) {
        (void)add_limit(self, refusal);
    }
}

/* The values of a large request may be for other nodes, so only its steps make room. */
static bool finds_node_full(struct coordinator *self)
{
    return self->command != NULL && (self->command->flags & COMMAND_DENYOOM) != 0 &&
           !self->is_long && memory_admit(self->worker, self->head.slot, NULL, 0, 0) == ADMITS_NONE;
}

const char *client_request_refusal(struct coordinator *self)
{
    enum write_refusal refusal = check(self); /* first, so that a refused request evicts nothing */
    if (refusal == WRITE_ALLOWED && finds_node_full(self) && add_limit(self, WRITE_FILLS_NODE)) {
        refusal = check(self);
    }
    if (refusal == WRITE_ALLOWED) {
        return NULL;
    }
    return may_refuse_merged(self) ? MERGE_REFUSED : write_refusal_error(self->worker, refusal);
}

bool client_request_survives(struct coordinator *self, enum write_refusal refusal)
{
    return add_limit(self, refusal) && check(self) == WRITE_ALLOWED;
}
