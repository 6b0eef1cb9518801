#include "node/transactions/batch/only_deletes.h"

#include "node/requests/execute/key_deletions.h"
#include "node/transactions/batch/batch.h"

#define WRAPPED_AT 2 /* in torc.all.*, the index of the command */

static bool batch_only_deletes(const struct command_table *table, const struct bytes *argv,
                               size_t argc)
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    batch_reader_init(&reader, argv, argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    while (batch_next(&reader, &argv, &argc)) {
        const struct command *command = command_find(table, *argv);
        command = command == NULL ? NULL : command_resolve(command, argv, argc);
        if (command == NULL || (command_may_write(command) && !command_deletes_keys(command))) {
            return false;
        }
    }
    return !reader.failed;
}

bool arguments_only_delete(const struct command_table *table, const struct bytes *argv, size_t argc)
{
    const struct command *command = command_find(table, *argv);
    if (command != NULL && (command->flags & COMMAND_TOGETHER) != 0 && argc > WRAPPED_AT) {
        argv += WRAPPED_AT;
        argc -= WRAPPED_AT;
        command = command_find(table, *argv);
    }
    if (command == NULL) {
        return false;
    }
    return command->handler == torc_batch_command ? batch_only_deletes(table, argv, argc)
                                                  : command_deletes_keys(command);
}
