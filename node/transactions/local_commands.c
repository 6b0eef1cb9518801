#include "node/transactions/local_commands.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/requests/client/late_commands.h"
#include "node/requests/execute/inner_command.h"
#include "node/transactions/transaction.h"

/* Redis refuses the first four in MULTI too. The others affect the replies or reads after them. */
#define NOT_ALLOWED "psync save shutdown sync monitor client|reply client|caching"

#define CANNOT_FOLLOW(later, earlier)                                                              \
    "ERR " later " cannot follow " earlier " in a transaction: send that before MULTI"

/* Local commands run after the batch, so a command that depends on an earlier local command would
 * overtake it. If the dependent command has no keys, it becomes local too. Otherwise it is
 * refused. */
static const struct dependency {
    const char *earlier;
    const char *later; /* NULL = every command */
    const char *error;
} dependencies[] = {
    {"auth hello swapdb", NULL, CANNOT_FOLLOW("a command on keys", "AUTH, HELLO or SWAPDB")},
    {"client|tracking", NULL, CANNOT_FOLLOW("a command on keys", "CLIENT TRACKING")},
    {"function|delete function|flush function|load function|restore", "fcall fcall_ro",
     CANNOT_FOLLOW("FCALL", "a change of functions")},
    {"script|flush", "evalsha evalsha_ro script|exists script|load",
     CANNOT_FOLLOW("EVALSHA", "SCRIPT FLUSH")},
    {"subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe",
     "ping publish spublish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels "
     "pubsub|shardnumsub",
     NULL},
};
#define DEPENDENCY_COUNT (sizeof(dependencies) / sizeof(*dependencies))

static const struct dependency *find_dependency(const struct transaction *transaction,
                                                const struct command *command)
{
    for (size_t i = 0; transaction->dependencies != 0 && i < DEPENDENCY_COUNT; i++) {
        const struct dependency *row = &dependencies[i];
        if ((transaction->dependencies >> i & 1) != 0 &&
            (row->later == NULL || command_is_among(command, row->later))) {
            return row;
        }
    }
    return NULL;
}

static bool has_keys(const struct command *command)
{
    return command->first_key > 0 || (command->flags & COMMAND_KEY_STREAMS) != 0;
}

const char *local_commands_fault(const struct transaction *transaction,
                                 const struct command *command)
{
    if (!has_keys(command)) {
        return command_is_among(command, NOT_ALLOWED)
                   ? "ERR Command not allowed inside a transaction"
                   : NULL;
    }
    const struct dependency *dependency = find_dependency(transaction, command);
    return dependency != NULL ? dependency->error : NULL;
}

bool local_commands_include(const struct transaction *transaction, const struct command *command)
{
    const enum command_scope scope = command_scope(command);
    return scope == SCOPE_NONE || scope == SCOPE_NODE ||
           (!has_keys(command) && find_dependency(transaction, command) != NULL);
}

int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc)
{
    const struct bytes placeholder = BYTES_LITERAL("torc.placeholder");
    const struct command *command = command_resolve(command_find(commands, argv[0]), argv, argc);
    if (buf_size(&transaction->local) > CONNECTION_INPUT_MAX) {
        return TORC_ETOOBIG;
    }
    for (size_t i = 0; i < DEPENDENCY_COUNT; i++) {
        transaction->dependencies |= (unsigned)command_is_among(command, dependencies[i].earlier)
                                     << i;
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
                                         .is_shard = command_is_among(command, "spublish")};
        buf_append(&transaction->counts, &count, sizeof(count));
        transaction->needs_home = true; /* only a struct request can wait for the count */
    }
    return transaction->counts.failed ? TORC_ENOMEM : TORC_OK;
}
