/*
 * Commands that are executed as part of another one: of a transaction or of a script. They see the
 * same slot, and their effects belong to the outer command.
 */
#ifndef TORC_NODE_REQUESTS_INNER_COMMAND_H
#define TORC_NODE_REQUESTS_INNER_COMMAND_H

#include "node/commands/call.h"
#include "node/commands/command.h"

/* Executes a command, which is known and has the right number of arguments. Its reply goes to
 * `reply`. Nothing waits: a command that would wait for values replies that there are none.
 * `may_defer`: it may be deferred instead; see call_defer. */
void inner_command_run(struct call *call, const struct command *command, const struct bytes *argv,
                       size_t argc, struct reply_writer *reply, bool may_defer);

/* True if the command moves a value from one list to another, so that it needs both. */
bool command_moves_value(const struct command *command);
/* True if a command without keys means the same at any node, and for any client. SELECT is for the
 * commands that follow it. */
bool command_is_portable(const struct command *command);

#endif
