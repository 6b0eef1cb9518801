#include "node/requests/execute/key_check.h"

#include "node/commands/command.h"
#include "ring/view/key_groups_sweep.h"

#define SWITCHES_KNOWN 0x8000u
#define SWITCHES_MASK 0x7fffu

bool key_check_one(const struct key_groups *groups, struct bytes key, uint16_t slot)
{
    const bool copies = key_groups_step(groups) == GROUPS_COPY || key_groups_are_gathering(groups);
    return key_groups_slot(groups, key) == slot && !(copies && key_groups_move_key(groups, key));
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

uint16_t key_check_switches_seen(const struct key_groups *groups, bool is_for_former_slot)
{
    const uint32_t switches = groups == NULL ? 0 : groups->switches - is_for_former_slot;
    return (uint16_t)(SWITCHES_KNOWN | (switches & SWITCHES_MASK));
}

bool key_check_may_miss_retry(const struct key_groups *groups, const struct execution *execution)
{
    if (groups == NULL || execution->switches_seen == 0) {
        return false;
    }
    /* A difference in the upper half is negative: the sender has the newer groups. */
    const uint32_t since = (groups->switches - execution->switches_seen) & SWITCHES_MASK;
    const struct bytes key = execution->argv[execution->command->first_key];
    return since >= 2 && since <= SWITCHES_MASK / 2 &&
           key_groups_former_slot(groups, key, 0) < SLOT_COUNT;
}
