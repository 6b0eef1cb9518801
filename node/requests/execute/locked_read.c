#include "node/requests/execute/locked_read.h"

#include "node/commands/command.h"
#include "node/core/slot.h"
#include "node/core/worker.h"
#include "node/replicas/copy_adapter.h"
#include "node/requests/execute/replica_read.h"
#include "replication/copy_lock.h"

bool locked_read_may_run(struct worker *thread, uint16_t slot, const struct command *command,
                         const struct bytes *argv, size_t argc)
{
    struct copy *copy = &thread->node->slots[slot].copy;
    if ((command->flags & COMMAND_WRITE) != 0) {
        return false;
    }
    if (copy->role == COPY_FOLLOWER) {
        if (command->first_key > 0 && !command_suits_replica(command)) {
            return false;
        }
        if (copy->transactions == NULL) {
            return true;
        }
    }
    if ((command->flags & (COMMAND_ANY_KEY | COMMAND_KEY_PATTERNS)) != 0) {
        return copy_may_read_all(copy);
    }
    const size_t end = command->first_key == 0 ? 0 : command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (!copy_may_read(copy, argv[i])) {
            return false;
        }
    }
    return true;
}
