#include "node/transactions/plan/combine_msetex.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/commands/command_errors.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/string_options.h"
#include "node/core/worker.h"
#include "node/resp/number.h"
#include "node/transactions/plan/probe.h"

bool combine_msetex_handles(const struct command *command)
{
    return command->handler == msetex_command || command->handler == msetnx_command;
}

/* False after it has replied with an error. */
static bool read_options(struct call *call, struct msetex_options *out)
{
    if (call->command->handler == msetex_command) {
        return msetex_options_parse(call, out);
    }
    *out = (struct msetex_options){.end = call->argc, .flags = STRING_IF_ABSENT};
    if (call->argc % 2 == 0) {
        reply_wrong_arity(call->reply, call->command);
    }
    return call->argc % 2 != 0;
}

/* Adds the command in `argv` once for each key, with the key in argv[1] and its value in
 * argv[2]. */
static int add_for_each(const struct call *call, size_t end, struct plan *plan, struct bytes *argv,
                        size_t argc)
{
    const struct command *command = command_find(call->worker->node->commands, argv[0]);
    int result = TORC_OK;
    for (size_t i = (size_t)call->command->first_key; i < end && result == TORC_OK; i += 2) {
        argv[1] = call->argv[i];
        argv[2] = call->argv[i + 1];
        result = (command->flags & COMMAND_READONLY) != 0
                     ? probe_add(plan, call->worker->node, argv, argc)
                     : plan_add_borrowing(plan, command, argv, argc);
    }
    return result;
}

static int add_sets(const struct call *call, const struct msetex_options *options,
                    struct plan *plan)
{
    char time[NUMBER_INT64_SIZE];
    struct bytes argv[5] = {BYTES_LITERAL("set")};
    size_t argc = 3;
    if ((options->flags & STRING_EXPIRY_RELATIVE) != 0) {
        /* It stays relative, so that each slot checks the transaction's clock against its own. */
        argv[argc++] = BYTES_LITERAL("px");
        argv[argc++] =
            (struct bytes){time, format_uint64(time, options->expire_at_ms - call->now_ms)};
    } else if (options->expire_at_ms != 0) {
        argv[argc++] = BYTES_LITERAL("pxat");
        argv[argc++] = (struct bytes){time, format_uint64(time, options->expire_at_ms)};
    } else if ((options->flags & STRING_KEEP_EXPIRY) != 0) {
        argv[argc++] = BYTES_LITERAL("keepttl");
    }
    return add_for_each(call, options->end, plan, argv, argc);
}

/* Ends a round. True if every key's command has returned `reply`. */
static bool all_replied(const struct call *call, size_t end, struct plan *plan, const char *reply)
{
    bool all = true;
    for (size_t i = (size_t)call->command->first_key; i < end && all; i += 2) {
        all = bytes_equal(plan_take(plan, plan_slot(plan, call->argv[i])), bytes_of(reply));
    }
    plan_clear_steps(plan);
    return all;
}

int combine_msetex_next(struct call *call, unsigned round, struct plan *plan)
{
    struct msetex_options options;
    if (!read_options(call, &options)) {
        return TORC_OK;
    }
    const bool asks = (options.flags & STRING_CONDITION) != 0;
    if (round == 1) {
        struct bytes exists[3] = {BYTES_LITERAL("exists")};
        return asks ? add_for_each(call, options.end, plan, exists, 2)
                    : add_sets(call, &options, plan);
    }
    if (round == 2 && asks) {
        const char *wanted = (options.flags & STRING_IF_PRESENT) != 0 ? ":1\r\n" : ":0\r\n";
        if (all_replied(call, options.end, plan, wanted)) {
            return add_sets(call, &options, plan);
        }
        reply_integer(call->reply, 0);
        return TORC_OK;
    }
    if (!all_replied(call, options.end, plan, "+OK\r\n")) {
        return TORC_ENOMEM; /* an unconditional SET has no other error */
    }
    reply_integer(call->reply, 1);
    return TORC_OK;
}
