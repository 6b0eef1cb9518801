/*
 * The rank of a command, which decides what it waits for in a pipeline: see `enum command_rank` in
 * command.h. It follows from the command's row, so a new command needs no entry here. Pure.
 */
#ifndef TORC_NODE_COMMANDS_RANK_H
#define TORC_NODE_COMMANDS_RANK_H

#include "node/commands/command.h"

/* Slow: it is called when the table is built. Requests read `command->rank`. */
enum command_rank rank_of_row(const struct command *command);

#endif
