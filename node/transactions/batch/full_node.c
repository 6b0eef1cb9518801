#include "node/transactions/batch/full_node.h"

#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/transactions/batch/batch.h"

/* NULL: the request is invalid, and gets another error. */
static const struct command *find(const struct worker *thread, const struct bytes *argv,
                                  size_t argc)
{
    const struct command *command = command_find(thread->node->commands, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    return command != NULL && command_arity_ok(command, argc) ? command : NULL;
}

static bool refuses_batch(struct worker *thread, struct batch_reader *reader)
{
    struct bytes key;
    struct key_state state;
    const struct bytes *argv;
    size_t argc;
    while (batch_next_watch(reader, &key, &state)) {
    }
    while (batch_next(reader, &argv, &argc)) {
        const struct command *command = find(thread, argv, argc);
        if (command != NULL && ((command->flags & COMMAND_SCRIPT) != 0
                                    ? thread->node->script_needs_memory(thread, command, argv[1])
                                    : (command->flags & COMMAND_DENYOOM) != 0)) {
            return true;
        }
    }
    return false;
}

bool full_node_refuses(struct worker *thread, const struct bytes *argv, size_t argc)
{
    const struct command *command = find(thread, argv, argc);
    if (command != NULL && command->handler == torc_batch_command) {
        struct batch_reader reader;
        batch_reader_init(&reader, argv, argc);
        return refuses_batch(thread, &reader);
    }
    return command != NULL &&
           (command->flags & (COMMAND_DENYOOM | COMMAND_SCRIPT)) == COMMAND_DENYOOM;
}
