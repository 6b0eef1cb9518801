#include "node/commands/call.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/core/savepoint.h"
#include "node/core/worker.h"
#include "node/requests/execute/inner_command.h"
#include "node/requests/execute/key_check.h"
#include "node/resp/request_text.h"
#include "node/store/keys/databases.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/batch/batch_checks.h"

#define STEPS_EACH 8 /* the overhead of one command */

void torc_state_command(struct call *call)
{
    struct buf encoded = {0};
    reply_array(call->reply, call->argc - 1);
    for (size_t i = 1; i < call->argc; i++) {
        struct key_state state;
        if (!watched_keys_look(call, call->argv[i], &state)) {
            reply_error(call->reply, "ERR out of memory");
            continue;
        }
        buf_reset(&encoded, SIZE_MAX);
        key_state_write(&encoded, &state);
        call->reply->out->failed = call->reply->out->failed || encoded.failed;
        reply_bulk(call->reply, buf_bytes(&encoded));
    }
    buf_deinit(&encoded);
}

/* True if one of the keys that are watched has changed. */
static bool watched_changed(struct call *call, struct batch_reader *reader)
{
    struct bytes key;
    struct key_state before;
    bool changed = false;
    while (!changed && batch_next_watch(reader, &key, &before)) {
        changed = watched_keys_changed(call, key, &before);
    }
    return changed;
}

/* A batch may contain only those internal commands that nodes add to it themselves. */
static bool is_allowed(const struct command *command)
{
    return (command->flags & COMMAND_INTERNAL) == 0 || command_has(command, TRAIT_BATCHED);
}

/* Executes one command of the batch as part of `call`. */
static void run_one(struct call *call, const struct bytes *argv, size_t argc)
{
    const struct command *command = command_find(worker_node(call->worker)->commands, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    if (command == NULL || command->handler == NULL || !command_arity_ok(command, argc) ||
        !is_allowed(command)) {
        reply_error(call->reply, "ERR the slot's node does not know this command");
        return;
    }
    call->follows_write = call->follows_write || command_surely_writes(command);
    inner_command_run_tallied(call, &call->worker->tally, command, argv, argc, call->reply,
                              call->may_defer);
}

/* What a batch has to know before it executes anything. */
struct survey {
    size_t count, bytes;
    size_t steps; /* each argument may be a member to write */
    bool needs_coordinator;
    bool clears; /* a command empties the whole slot */
};

/* False: the batch is malformed. */
static bool survey_batch(const struct call *call, struct batch_reader reader, struct survey *out)
{
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    *out = (struct survey){.count = 0};
    while (batch_next_watch(&reader, &key, &state)) {
    }
    while (batch_next(&reader, &argv, &argc)) {
        const struct command *command = command_find(worker_node(call->worker)->commands, *argv);
        out->count++;
        out->steps += argc > STEPS_EACH ? argc : STEPS_EACH;
        out->bytes += arguments_size(argv, argc);
        if (command != NULL && command->first_key > 0) {
            out->clears = out->clears || command->handler == torc_clearslot_command;
        } else if (command != NULL && (command = command_resolve(command, argv, argc)) != NULL) {
            out->needs_coordinator =
                out->needs_coordinator || command_scope(command) >= SCOPE_COORDINATOR;
        }
    }
    return !reader.failed;
}

/* Executes all commands. False: one of them takes long, needs another slot, has no room or is
 * refused; or they were only sized (core/headroom.h). */
static bool run_all(struct call *call, struct batch_reader *reader)
{
    const struct headroom *headroom = &call->worker->headroom;
    const struct bytes *argv;
    size_t argc;
    while (batch_next(reader, &argv, &argc)) {
        run_one(call, argv, argc);
        if (headroom->work.is_sizing &&
            (call->outcome == CALL_TAKES_LONG || call->outcome == CALL_REFUSED)) {
            call->outcome = CALL_REPLIED; /* the batch runs again when it has been sized */
        }
        if (call->outcome != CALL_REPLIED || headroom->refusal != NULL) {
            return false;
        }
    }
    return !headroom->work.is_sizing;
}

/* A refused EXEC gets the same error prefix as in Redis. */
static void reply_refusal(struct call *call, enum write_refusal refusal)
{
    reply_error(call->reply, EXEC_ABORTED "%s", write_refusal_error(call->worker, refusal));
}

/* Any command may turn out to take long or to need too much, so all of them must be undoable.
 * False: they were undone. */
static bool run_with_savepoint(struct call *call, struct batch_reader *reader, size_t count)
{
    const size_t reply_at = reply_savepoint(call);
    struct savepoint savepoint;
    savepoint_init(&savepoint, call);
    if (!savepoint_begin_writes(&savepoint, call)) {
        reply_error(call->reply, EXEC_ABORTED "ERR out of memory");
        return false;
    }
    call->may_cross = call->keys != NULL;
    reply_array(call->reply, count);
    if (run_all(call, reader)) {
        savepoint_keep(&savepoint);
        return true;
    }
    const bool is_refused = call->outcome == CALL_REFUSED;
    const enum write_refusal refusal = call->write_refusal;
    const enum call_outcome outcome = call_outcome_of_undo(call);
    savepoint_undo(&savepoint, call);
    if (is_refused) {
        reply_drop(call->reply, reply_at);
        reply_refusal(call, refusal);
    } else {
        call->outcome = outcome;
    }
    return false;
}

/* A step of a transaction over several slots was checked before it came here. */
static enum write_refusal check_writes(const struct call *call)
{
    if (call->keys == NULL || call->clock != NULL || call->applying) {
        return WRITE_ALLOWED;
    }
    const struct write_limits limits = {.admission = call->admission,
                                        .of_slot = call->write_refusal};
    return batch_check_writes(call->worker, &limits, (uint16_t)keyspace_number(call->keys),
                              call->argv, call->argc);
}

void torc_batch_command(struct call *call)
{
    struct batch_reader reader;
    batch_reader_init(&reader, call->argv, call->argc);
    struct survey survey;
    if (!survey_batch(call, reader, &survey) ||
        (survey.needs_coordinator && (call->keys == NULL || call->clock != NULL))) {
        reply_error(call->reply, "ERR malformed batch");
        return;
    }
    const enum write_refusal refusal = check_writes(call);
    if (refusal != WRITE_ALLOWED) {
        reply_refusal(call, refusal);
        return;
    }
    if (survey.clears && key_groups_double_keys(node_groups(call->worker->node))) {
        reply_error(call->reply, KEYS_MOVED_ERROR);
        return;
    }
    if (survey.needs_coordinator && call->from_replica) {
        reply_error(call->reply, NEEDS_PRIMARY_ERROR);
        return;
    }
    if (survey.needs_coordinator) {
        call->outcome = CALL_NEEDS_SLOTS;
        return;
    }
    if (call_defer(call, survey.steps + 1 + survey.bytes / CALL_STEP_BYTES)) {
        return;
    }
    if (watched_changed(call, &reader)) {
        reply_null_array(call->reply);
        return;
    }
    struct keyspace *keys = call->keys;
    bool is_done;
    if (call->inner || call->clock != NULL) {
        reply_array(call->reply, survey.count);
        is_done = run_all(call, &reader); /* the transaction's journal can undo it */
    } else {
        is_done = run_with_savepoint(call, &reader, survey.count);
    }
    inner_commands_settle(call, is_done);
    call->keys = keys; /* the client's node applies SELECT: see exec_command */
}
