/* Rows of the command table: transactions. */
#include "node/commands/describe/row_shorthands.h"
#include "node/commands/handlers.h"

const struct command transaction_rows[] = {
    {"discard", 1, FAST | LOADING | IN_MULTI, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS,
     discard_command, "Ends a transaction without executing it.", "2.0.0", "O(1)",
     .traits = TRAIT_UNLIMITED | TRAIT_UNORDERED | TRAIT_ENDS_MULTI,
     .info = NOSCRIPT | STALE | INFO_ALLOW_BUSY},
    {"exec", 1, LOADING | IN_MULTI | COMMAND_BATCH, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS,
     exec_command, "Executes the commands of a transaction together.", "1.2.0",
     "Depends on the commands.", .traits = TRAIT_UNLIMITED | TRAIT_ENDS_MULTI,
     .info = NOSCRIPT | STALE | INFO_SKIP_SLOWLOG},
    {"multi", 1, FAST | LOADING | IN_MULTI, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS, multi_command,
     "Begins a transaction: the commands that follow wait for EXEC.", "1.2.0", "O(1)",
     .traits = TRAIT_UNLIMITED | TRAIT_UNORDERED, .info = NOSCRIPT | STALE | INFO_ALLOW_BUSY},
    {"unwatch", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS, unwatch_command,
     "Forgets the keys that are watched.", "2.2.0", "O(1)", .scope = SCOPE_SLOT,
     .traits = TRAIT_UNLIMITED, .info = NOSCRIPT | STALE | INFO_ALLOW_BUSY},
    {"watch", -2, FAST | IN_MULTI, ROUTE_LOCAL, ALL_KEYS, GROUP_TRANSACTIONS, watch_command,
     "Makes the next EXEC execute nothing if one of the keys has changed.", "2.2.0", O_N_ARGUMENTS,
     .syntax = "key ...", .access = PEEKS, .info = NOSCRIPT | STALE | INFO_ALLOW_BUSY},

    {0},
};
