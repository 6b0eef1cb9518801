#include "node/transactions/plan/plan_tally.h"

#include "node/commands/command.h"
#include "node/core/call_tally.h"
#include "node/resp/element.h"
#include "node/transactions/batch/batch.h"

static const struct command *command_of(const struct command_table *commands,
                                        const struct finished_plan *one)
{
    return command_resolve(command_find(commands, *one->argv), one->argv, one->argc);
}

/* A blocking command that has found no value is counted later, when its wait ends. */
static bool goes_on_waiting(const struct command_table *commands, const struct finished_plan *one)
{
    const struct bytes reply = one->reply;
    return (command_of(commands, one)->flags & COMMAND_BLOCKING) != 0 && reply.size > 1 &&
           (reply.data[0] == '_' || reply.data[1] == '-');
}

/* Counts a single command. one->reply may be followed by further replies. */
static void tally_command(struct call_tally *tally, const struct command_table *commands,
                          const struct finished_plan *one)
{
    const bool has_failed = one->reply.size > 0 && *one->reply.data == '-';
    if (one->is_round && !has_failed) {
        return;
    }
    const struct command *command = command_of(commands, one);
    if (!one->is_round) {
        call_tally_called(tally, command, 0);
    }
    if (has_failed) {
        call_tally_failed(tally, command, one->reply);
    }
}

void plan_tally(struct call_tally *tally, const struct command_table *commands,
                const struct finished_plan *plan)
{
    if (!plan->is_batch) {
        if (!goes_on_waiting(commands, plan)) {
            tally_command(tally, commands, plan);
        }
        return;
    }
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    struct finished_plan one = {.is_round = plan->is_round};
    batch_reader_init(&reader, plan->argv, plan->argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    int64_t left = element_number(plan->reply, &one.reply);
    while (batch_next(&reader, &one.argv, &one.argc)) {
        tally_command(tally, commands, &one);
        /* The last reply may be long. */
        const size_t size = --left > 0 ? element_size(one.reply) : 0;
        one.reply = bytes_after(one.reply, size);
    }
}
