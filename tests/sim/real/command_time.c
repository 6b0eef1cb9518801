/* With `scenario.command_time`, some commands keep their thread busy. */
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "tests/sim/real/scenario.h"

/* Their handlers are replaced. So none may be among those that the node tells by their handlers,
 * as it does SET. */
static const char *const dear_commands[] = {"get",  "getrange", "strlen", "append", "incr",  "hget",
                                            "hset", "lpush",    "llen",   "rpush",  "lrange"};
static command_handler *handlers[COMMANDS_MAX];

static void take_time(struct call *call)
{
    if (scenario.command_time > 0) {
        fiber_sleep(scenario.command_time);
    }
    handlers[call->command->number](call);
}

struct command_table *__real_command_table_create(const struct command *const *families);
REPLACE(struct command_table *, command_table_create, const struct command *const *families)
{
    struct command_table *table = __real_command_table_create(families);
    for (size_t i = 0; scenario.command_time > 0 && table != NULL && i < COUNT_OF(dear_commands);
         i++) {
        struct command *command =
            (struct command *)(uintptr_t)command_find(table, bytes_of(dear_commands[i]));
        handlers[command->number] = command->handler;
        command->handler = take_time;
    }
    return table;
}
