/*
 * All commands: a list of rows for each family, in a file of its own. Arity, flags and key
 * positions are those of Redis, so that clients which ask COMMAND can route and parse as they do
 * with Redis. To look a command up, use command.h. Constant; any thread.
 */
#ifndef TORC_NODE_COMMAND_TABLE_COMMAND_TABLE_H
#define TORC_NODE_COMMAND_TABLE_COMMAND_TABLE_H

#include "node/commands/command.h"

/* Ends with NULL. Each family ends with a NULL name. */
extern const struct command *const command_families[];

#endif
