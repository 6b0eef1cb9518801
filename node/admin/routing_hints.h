/*
 * Cluster clients choose a node by a command's key, and some refuse a command without one. So
 * COMMAND shows shard channels and the cursor of CLUSTERSCAN in the place of a key, with the flag
 * not_key, as Redis and Valkey do. Any node accepts these commands.
 */
#ifndef TORC_NODE_ADMIN_ROUTING_HINTS_H
#define TORC_NODE_ADMIN_ROUTING_HINTS_H

#include "node/commands/command.h"
#include "node/commands/key_access.h"

/* The command's row as COMMAND shows it. */
static inline struct command command_as_routed(const struct command *command)
{
    struct command shown = *command;
    if (command->access == KEY_NOT_KEY) {
        shown.first_key = 1;
        shown.last_key = (command->flags & COMMAND_SUBSCRIBED) != 0 ? -1 : 1;
        shown.key_step = 1;
    }
    return shown;
}

#endif
