#include "node/transactions/multi/local_commands.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/commands/key_access.h"
#include "node/requests/client/late_commands.h"
#include "node/store/store.h"
#include "node/transactions/multi/transaction.h"

#define CANNOT_FOLLOW(later, earlier)                                                              \
    "ERR " later " cannot follow " earlier " in a transaction: send that before MULTI"

/* Local commands run after the batch, so a command that depends on an earlier local command would
 * overtake it. If the dependent command has no keys, it becomes local too. Otherwise it is
 * refused. */
static const char *const dependency_errors[] = {
    [STATE_KEYSPACE] = CANNOT_FOLLOW("a command on keys", "AUTH, HELLO or SWAPDB"),
    [STATE_TRACKING] = CANNOT_FOLLOW("a command on keys", "CLIENT TRACKING"),
    [STATE_FUNCTIONS] = CANNOT_FOLLOW("FCALL", "a change of functions"),
    [STATE_SCRIPTS] = CANNOT_FOLLOW("EVALSHA", "SCRIPT FLUSH"),
    [STATE_SUBSCRIPTIONS] = NULL, /* no command with keys depends on them */
};

/* The first state that the command depends on, and that a queued local command changes. */
static enum command_state find_dependency(const struct transaction *transaction,
                                          const struct command *command)
{
    const unsigned needed = 1u << STATE_KEYSPACE | 1u << STATE_TRACKING | 1u << command->state;
    const unsigned changed = transaction->dependencies & needed;
    return changed == 0 ? STATE_NONE : (enum command_state)__builtin_ctz(changed);
}

const char *local_commands_fault(const struct transaction *transaction,
                                 const struct command *command)
{
    if (command_has(command, TRAIT_NO_MULTI)) {
        return "ERR Command not allowed inside a transaction";
    }
    return command_has_keys(command) ? dependency_errors[find_dependency(transaction, command)]
                                     : NULL;
}

bool local_commands_include(const struct transaction *transaction, const struct command *command)
{
    const enum command_scope scope = command_scope(command);
    return scope == SCOPE_NONE || scope == SCOPE_NODE ||
           (!command_has_keys(command) && find_dependency(transaction, command) != STATE_NONE);
}

int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc)
{
    const struct bytes placeholder = BYTES_LITERAL("torc.placeholder");
    const struct command *command = command_resolve(command_find(commands, argv[0]), argv, argc);
    if (buf_size(&transaction->local) > CONNECTION_INPUT_MAX) {
        return TORC_ETOOBIG;
    }
    if (command->state != STATE_NONE && command_scope(command) == SCOPE_NONE) {
        transaction->dependencies |= 1u << command->state;
    }
    transaction->local_flags |= command->flags;
    late_list_add(&transaction->local, transaction->command_count, argv, argc);
    return transaction->local.failed
               ? TORC_ENOMEM
               : transaction_queue(transaction, command_find(commands, placeholder), &placeholder,
                                   1);
}

int local_commands_note(struct transaction *transaction, const struct command *command,
                        const struct bytes *argv)
{
    if ((command->flags & COMMAND_SPREADS) != 0 && command->group == GROUP_PUBSUB &&
        argv[1].size <= CHANNEL_SIZE_MAX) {
        const struct late_count count = {.index = transaction->command_count,
                                         .channel_hash = key_hash(argv[1]),
                                         .is_shard = command->access == KEY_NOT_KEY};
        buf_append(&transaction->counts, &count, sizeof(count));
        transaction->needs_home = true; /* only a struct request can wait for the count */
    }
    return transaction->counts.failed ? TORC_ENOMEM : TORC_OK;
}
