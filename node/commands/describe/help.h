/*
 * "<container> HELP": lists a container's subcommands from the table.
 */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_HELP_H
#define TORC_NODE_COMMANDS_DESCRIBE_HELP_H

#include "node/commands/call.h"
#include "node/commands/command.h"

/* Replies to "<container>|help". */
void command_reply_help(struct call *call, const struct command_table *commands);

#endif
