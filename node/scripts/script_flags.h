/* What the flags of a script or function say about a call, before the script is loaded. `script` is
 * the call's first argument. Other modules use these functions through node->scripts. */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_FLAGS_H
#define TORC_NODE_SCRIPTS_SCRIPT_FLAGS_H

#include "base/bytes.h"

#include <stdbool.h>

struct command;
struct worker;

/* The _RO form of the command if the script has the flag `no-writes`, and so may run during CLIENT
 * PAUSE WRITE. Otherwise the command itself. */
const struct command *script_read_only_form(struct worker *worker, const struct command *command,
                                            struct bytes script);
/* The flags of a command that is checked as a script with these flags is at its start:
 * COMMAND_WRITE and COMMAND_DENYOOM. A script without a `#!lua` line has neither. */
unsigned script_flags_as_command(unsigned flags);
/* The same for the script that a command names. */
unsigned script_command_flags(struct worker *worker, const struct command *command,
                              struct bytes script);

#endif
