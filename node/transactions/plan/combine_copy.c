#include "node/transactions/plan/combine_copy.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/transactions/plan/large_inputs.h"
#include "node/transactions/plan/probe.h"
#include "node/transactions/plan/scratch.h"
#include "node/transactions/plan/write_back.h"

#define SOURCE 1 /* indexes of arguments */
#define DESTINATION 2
#define EXPIRY_OF_MISSING_KEY (-2) /* the reply to PEXPIRETIME */

struct round {
    struct combined_copy *copy;
    struct call *call;
    struct plan *plan;
    const struct node *node;
    bool renames;
};

bool combine_copy_handles(const struct command *command)
{
    return command->handler == copy_command || command_has(command, TRAIT_RENAMES);
}

void combine_copy_deinit(struct combined_copy *copy)
{
    buf_deinit(&copy->dump);
}

/* ---- steps ---- */

static uint16_t slot_of_argument(const struct round *round, size_t index)
{
    return plan_slot(round->plan, round->call->argv[index]);
}

static struct bytes take(const struct round *round, size_t index)
{
    return plan_take(round->plan, slot_of_argument(round, index));
}

static enum plan_state await_steps(const struct round *round, int result)
{
    return plan_steps_or_failure(result, round->call->reply->out);
}

static int add_probe(const struct round *round, const char *name, size_t index)
{
    const struct bytes argv[] = {bytes_of(name), round->call->argv[index]};
    return probe_add(round->plan, round->node, argv, 2);
}

static bool changes_database(const struct round *round)
{
    return round->copy->options.database != plan_database(round->plan);
}

/* Lets the next command in the destination's slot use the database that COPY names. */
static int add_select(const struct round *round)
{
    if (!changes_database(round)) {
        return TORC_OK;
    }
    char number[NUMBER_INT64_SIZE];
    const size_t size = format_uint64(number, round->copy->options.database);
    const struct bytes argv[] = {BYTES_LITERAL("select"), {number, size}};
    return plan_add_at(round->plan, slot_of_argument(round, DESTINATION),
                       command_find(round->node->commands, *argv), argv, 2);
}

/* The reply to the command behind add_select. */
static struct bytes take_destination(const struct round *round)
{
    if (changes_database(round)) {
        (void)take(round, DESTINATION);
    }
    return take(round, DESTINATION);
}

/* COPY raises keymiss for its source, and RENAME does not. */
static int add_expiry(const struct round *round)
{
    const struct bytes argv[] = {BYTES_LITERAL("pexpiretime"), round->call->argv[SOURCE]};
    return round->renames
               ? probe_add(round->plan, round->node, argv, 2)
               : plan_add(round->plan, command_find(round->node->commands, *argv), argv, 2);
}

static int add_delete(const struct round *round)
{
    const struct write_back removal = {.origin = round->call->command,
                                       .key = round->call->argv[SOURCE]};
    return write_back_add(round->plan, round->node, &removal);
}

/* ---- replies ---- */

/* Nothing was written. */
static enum plan_state finish_with_error(const struct round *round, struct bytes error)
{
    buf_append(round->call->reply->out, error.data, error.size);
    return PLAN_DONE;
}

/* One key of a rename may have been written, and must be undone. */
static enum plan_state abort_with_error(const struct round *round, struct bytes error)
{
    buf_reset(round->call->reply->out, 0);
    buf_append(round->call->reply->out, error.data, error.size);
    return PLAN_FAILED;
}

static enum plan_state finish(const struct round *round, bool has_written)
{
    if (round->call->command->handler == rename_command) {
        reply_ok(round->call->reply);
    } else {
        reply_integer(round->call->reply, has_written);
    }
    return PLAN_DONE;
}

static enum plan_state finish_without_source(const struct round *round)
{
    return round->renames ? finish_with_error(round, BYTES_LITERAL("-ERR no such key\r\n"))
                          : finish(round, false);
}

/* ---- the rounds ---- */

static enum plan_state begin(const struct round *round)
{
    struct combined_copy *copy = round->copy;
    struct call *call = round->call;
    copy->options = (struct copy_options){.database = plan_database(round->plan),
                                          .replace = call->command->handler == rename_command};
    if (!round->renames && !copy_options_read(call, plan_database(round->plan), &copy->options)) {
        return PLAN_DONE;
    }
    copy->awaited = COPY_STEP_SOURCE;
    int result = add_expiry(round);
    if (result == TORC_OK) {
        result = copy->options.replace
                     ? add_probe(round, SCRATCH_DUMP_NAME, SOURCE)
                     : large_inputs_add_sizing(round->plan, round->node, call->argv[SOURCE]);
    }
    return await_steps(round, result);
}

static enum plan_state ask_dump(const struct round *round)
{
    plan_clear_steps(round->plan);
    round->copy->awaited = COPY_STEP_DUMP;
    return await_steps(round, add_probe(round, SCRATCH_DUMP_NAME, SOURCE));
}

static enum plan_state use_size(const struct round *round)
{
    if (!large_inputs_is_large(take(round, SOURCE))) {
        return ask_dump(round);
    }
    plan_clear_steps(round->plan);
    round->copy->awaited = COPY_STEP_DESTINATION;
    const int result = add_select(round);
    return await_steps(round, result != TORC_OK ? result : add_probe(round, "exists", DESTINATION));
}

static enum plan_state use_destination(const struct round *round)
{
    struct bytes body;
    const struct bytes found = take_destination(round);
    if (element_is_error(found)) {
        return finish_with_error(round, found);
    }
    return element_number(found, &body) > 0 ? finish(round, false) : ask_dump(round);
}

static enum plan_state use_dump(const struct round *round)
{
    struct combined_copy *copy = round->copy;
    const struct bytes found = take(round, SOURCE);
    const struct bytes dump = element_text(found);
    if (dump.data == NULL) {
        return element_is_error(found) ? finish_with_error(round, found)
                                       : finish_without_source(round);
    }
    buf_append_consuming(&copy->dump, dump.data, dump.size);
    plan_clear_steps(round->plan);
    copy->awaited = COPY_STEP_WRITE;
    const struct write_back write = {.origin = round->call->command,
                                     .key = round->call->argv[DESTINATION],
                                     .dump = buf_bytes(&copy->dump),
                                     .expire_at_ms = copy->expire_at_ms,
                                     .only_if_missing = !copy->options.replace};
    int result = copy->dump.failed ? TORC_ENOMEM : TORC_OK;
    if (result == TORC_OK && round->renames && copy->options.replace) {
        result = add_delete(round); /* it does not depend on the write */
    }
    result = result != TORC_OK ? result : add_select(round);
    return await_steps(round, result != TORC_OK ? result
                                                : write_back_add(round->plan, round->node, &write));
}

static enum plan_state use_deleted(const struct round *round)
{
    const struct bytes deleted = take(round, SOURCE);
    return element_is_error(deleted) ? abort_with_error(round, deleted) : finish(round, true);
}

static enum plan_state use_written(const struct round *round)
{
    const struct bytes written = take_destination(round);
    if (bytes_begin_with(written, BYTES_LITERAL("-BUSYKEY"))) {
        return finish(round, false);
    }
    if (!round->renames) {
        return element_is_error(written) ? finish_with_error(round, written) : finish(round, true);
    }
    if (element_is_error(written)) {
        return abort_with_error(round, written);
    }
    if (round->copy->options.replace) {
        return use_deleted(round);
    }
    plan_clear_steps(round->plan);
    round->copy->awaited = COPY_STEP_DELETE;
    return await_steps(round, add_delete(round));
}

static enum plan_state use_source(const struct round *round)
{
    struct bytes body;
    const struct bytes expiry = take(round, SOURCE);
    if (element_is_error(expiry)) {
        return finish_with_error(round, expiry);
    }
    round->copy->expire_at_ms = element_number(expiry, &body);
    if (round->copy->expire_at_ms == EXPIRY_OF_MISSING_KEY) {
        return finish_without_source(round);
    }
    return round->copy->options.replace ? use_dump(round) : use_size(round);
}

enum plan_state combine_copy_next(struct combined_copy *copy, struct call *call, struct plan *plan)
{
    const struct round round = {.copy = copy,
                                .call = call,
                                .plan = plan,
                                .node = call->worker->node,
                                .renames = command_has(call->command, TRAIT_RENAMES)};
    switch (copy->awaited) {
    case COPY_STEP_NONE: return begin(&round);
    case COPY_STEP_SOURCE: return use_source(&round);
    case COPY_STEP_DESTINATION: return use_destination(&round);
    case COPY_STEP_DUMP: return use_dump(&round);
    case COPY_STEP_WRITE: return use_written(&round);
    case COPY_STEP_DELETE: break;
    }
    return use_deleted(&round);
}
