/*
 * How much memory a large request takes, as a multiple of its size. A node uses the figure to
 * refuse a request that cannot fit into --memory, before it evicts any key for that request.
 * Pure; any thread.
 */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_COPIES_H
#define TORC_NODE_COMMANDS_DESCRIBE_COPIES_H

#include "node/commands/command.h"
#include "node/commands/common.h"

#include <stdbool.h>

/*
 * How many times one node holds the arguments of a request for `command` at the same moment. The
 * request's own bytes count, and so does the stored value.
 *
 * Each figure is that of the cheapest request of its kind, so that no request is refused that
 * would have fitted. A request that needs more, such as a script that builds new strings, asks for
 * room when it makes each further copy: see core/headroom.h.
 */
static inline unsigned command_copies(const struct command *command, bool in_multi)
{
    static const unsigned copies[][2] = {
        /* alone, in MULTI */
        {1, 1}, /* stores no argument: the request */
        {1, 2}, /* SET: the request's pages become the stored value */
        {2, 2}, /* other writes: the request, and the stored value */
        {2, 2}, /* scripts: the request, and Lua's string */
    };
    const unsigned row = (command->flags & COMMAND_SCRIPT) != 0    ? 3
                         : (command->flags & COMMAND_DENYOOM) == 0 ? 0
                         : command_consumes_value(command)         ? 1
                                                                   : 2;
    return copies[row][in_multi];
}

#endif
