/* A command with its arguments, for checks that come before it is executed. All is borrowed. */
#ifndef TORC_NODE_COMMANDS_INVOCATION_H
#define TORC_NODE_COMMANDS_INVOCATION_H

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

struct command;

struct invocation {
    const struct command *command; /* the subcommand, if there is one */
    const struct bytes *argv;
    size_t argc;
    uint16_t database; /* that is selected when it runs */
};

#endif
