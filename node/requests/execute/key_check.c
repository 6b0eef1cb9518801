#include "node/requests/execute/key_check.h"

#include "node/commands/command.h"

bool key_check_one(const struct key_groups *groups, struct bytes key, uint16_t slot)
{
    return key_groups_slot(groups, key) == slot &&
           (key_groups_step(groups) != GROUPS_COPY || !key_groups_move_key(groups, key));
}

bool key_check_command(const struct key_groups *groups, const struct execution *execution)
{
    const struct command *command = execution->command;
    if ((command->flags & COMMAND_TOGETHER) != 0) {
        return true; /* each step of the transaction is checked */
    }
    if (((command->flags & COMMAND_ANY_KEY) != 0 && key_groups_double_keys(groups)) ||
        command_leaves_slot(command->flags, groups)) {
        return false;
    }
    const size_t end = command_keys_end(command, execution->argv, execution->argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (!key_check_one(groups, execution->argv[i], execution->slot)) {
            return false;
        }
    }
    return true;
}
