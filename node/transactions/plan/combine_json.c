#include "node/transactions/plan/combine_json.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/commands/command_errors.h"
#include "node/core/worker.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/resp/element.h"

#include <stdlib.h>

static enum plan_state fail_without_memory(struct plan *plan)
{
    return plan_fail(plan, "ERR out of memory");
}

/* Adds the command `name` once for each part. `path` follows the keys, unless it is NULL. */
static enum plan_state add_parts(const struct call *call, struct split *split, struct bytes name,
                                 const struct bytes *path, struct plan *plan)
{
    const struct command *command = command_find(call->worker->node->commands, name);
    split->argv[0] = name;
    for (size_t part = 0; part < split->part_count; part++) {
        size_t argc;
        const struct bytes *argv = split_arguments_of(split, part, &argc);
        if (path != NULL) {
            assert(split->part_count > 1); /* so split->argv has room for one more argument */
            split->argv[argc++] = *path;
        }
        if (plan_add_borrowing(plan, command, argv, argc) != TORC_OK) {
            return fail_without_memory(plan);
        }
    }
    return PLAN_STEPS;
}

/* Stores the reply of each part. If one is an error, makes it the command's reply and returns
 * false. */
static bool take_replies(const struct call *call, const struct split *split, struct plan *plan,
                         struct bytes *replies)
{
    for (size_t part = 0; part < split->part_count; part++) {
        replies[part] = plan_take(plan, split->parts[part].slot);
        if (*replies[part].data == '-') {
            buf_append(call->reply->out, replies[part].data, replies[part].size);
            return false;
        }
    }
    return true;
}

static void reply_in_order_of_keys(const struct call *call, const struct split *split,
                                   struct bytes *replies)
{
    for (size_t part = 0; part < split->part_count; part++) {
        (void)element_number(replies[part], &replies[part]);
    }
    reply_array(call->reply, split->key_count);
    for (size_t key = 0; key < split->key_count; key++) {
        struct bytes *rest = &replies[split->part_of[key]];
        const size_t size = element_size(*rest);
        buf_append_consuming(call->reply->out, rest->data, size);
        *rest = bytes_after(*rest, size);
    }
}

static enum plan_state next_of_mget(const struct call *call, unsigned round, struct split *split,
                                    struct plan *plan, struct bytes *replies)
{
    if (round == 1) {
        return add_parts(call, split, call->argv[0], &call->argv[call->argc - 1], plan);
    }
    if (take_replies(call, split, plan, replies)) {
        reply_in_order_of_keys(call, split, replies);
    }
    return PLAN_DONE;
}

static enum plan_state next_of_mset(const struct call *call, unsigned round, struct split *split,
                                    struct plan *plan, struct bytes *replies)
{
    if (round == 1) {
        return add_parts(call, split, BYTES_LITERAL("torc.jsoncheck"), NULL, plan);
    }
    if (round == 2) {
        if (!take_replies(call, split, plan, replies)) {
            return PLAN_DONE;
        }
        plan_clear_steps(plan);
        return add_parts(call, split, call->argv[0], NULL, plan);
    }
    for (size_t part = 0; part < split->part_count; part++) {
        if (*plan_take(plan, split->parts[part].slot).data != '+') {
            return fail_without_memory(plan); /* after the check there is no other error */
        }
    }
    reply_ok(call->reply);
    return PLAN_DONE;
}

enum plan_state combine_json_next(const struct call *call, unsigned round, struct plan *plan)
{
    const bool reads = (call->command->flags & COMMAND_READONLY) != 0;
    if ((call->argc - 1) % (size_t)call->command->key_step != 0) {
        reply_wrong_arity(call->reply, call->command);
        return PLAN_DONE;
    }
    struct split split;
    struct bytes *replies =
        split_init(&split, plan_groups(plan), call->command, call->argv, call->argc - reads)
            ? malloc(split.part_count * sizeof(*replies))
            : NULL;
    const enum plan_state state = replies == NULL ? fail_without_memory(plan)
                                  : reads         ? next_of_mget(call, round, &split, plan, replies)
                                          : next_of_mset(call, round, &split, plan, replies);
    free(replies);
    split_deinit(&split);
    return state;
}
