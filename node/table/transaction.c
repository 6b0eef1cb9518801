/* Rows of the command table: transactions. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

const struct command transaction_rows[] = {
    {"discard", 1, FAST | LOADING | IN_MULTI, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS,
     discard_command, "Ends a transaction without executing it.", "2.0.0", "O(1)", NULL},
    {"exec", 1, LOADING | IN_MULTI | COMMAND_BATCH, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS,
     exec_command, "Executes the commands of a transaction together.", "1.2.0",
     "Depends on the commands.", NULL},
    {"multi", 1, FAST | LOADING | IN_MULTI, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS, multi_command,
     "Begins a transaction: the commands that follow wait for EXEC.", "1.2.0", "O(1)", NULL},
    {"unwatch", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_TRANSACTIONS, unwatch_command,
     "Forgets the keys that are watched.", "2.2.0", "O(1)", NULL},
    {"watch", -2, FAST | IN_MULTI, ROUTE_LOCAL, ALL_KEYS, GROUP_TRANSACTIONS, watch_command,
     "Makes the next EXEC execute nothing if one of the keys has changed.", "2.2.0", O_N_ARGUMENTS,
     .syntax = "key ..."},

    {0},
};
