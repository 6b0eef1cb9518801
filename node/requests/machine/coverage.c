#include "node/requests/machine/coverage.h"

#include "node/commands/command.h"
#include "ring/view/view.h"

bool coverage_needs_one_view(const struct command *command)
{
    return command_is_node_wide(command) &&
           (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0;
}

/* True for a client's command on all keys: its reply must not miss a slot. INFO may. */
static bool coverage_is_needed(const struct command *command)
{
    return coverage_needs_one_view(command) && (command->flags & COMMAND_INTERNAL) == 0;
}

bool coverage_needs_only_keys(const struct command *command)
{
    return coverage_is_needed(command) && (command->flags & COMMAND_WRITE) == 0;
}

bool coverage_is_whole(const struct view *view)
{
    bool all_are_up = true;
    for (size_t i = 0; i < view->node_count; i++) {
        all_are_up = all_are_up && view->nodes[i].status == NODE_UP;
    }
    uint16_t owners[COPIES_MAX];
    for (uint16_t slot = 0; slot < SLOT_COUNT && !all_are_up; slot++) {
        if (view_owners(view, slot, owners) == 0 || view->nodes[owners[0]].status != NODE_UP) {
            return false;
        }
    }
    return true;
}

bool coverage_is_lacking(const struct command *command, const struct view *view)
{
    return coverage_is_needed(command) && !coverage_is_whole(view);
}
