/* Tells the commands that only delete keys from other writes. Pure. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_KEY_DELETIONS_H
#define TORC_NODE_REQUESTS_EXECUTE_KEY_DELETIONS_H

#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/commands/item/handlers.h"

/* Also true for a script that is not known to only read. */
static inline bool command_may_write(const struct command *command)
{
    return (command->flags & COMMAND_WRITE) != 0 ||
           (command->flags & (COMMAND_SCRIPT | COMMAND_READONLY)) == COMMAND_SCRIPT;
}

static inline bool command_deletes_keys(const struct command *command)
{
    return command->handler == del_command || command->handler == getdel_command ||
           command->handler == delex_command || command->handler == delifeq_command ||
           command->handler == item_del_command || command->handler == flushdb_command ||
           command->handler == flushall_command;
}

#endif
