/* Rows of the command table: what clients ask at the Sentinel port. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

static const struct command sentinel_subcommands[] = {
    {"sentinel|get-master-addr-by-name", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     sentinel_get_master_addr_command, "Returns the address of the node that the client is to use.",
     "2.8.4", O_N_NODES, .syntax = "master-name"},
    {"sentinel|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, server_help_command,
     "Lists the subcommands.", "6.2.0", "O(1)", NULL},
    {"sentinel|master", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, sentinel_master_command,
     "Describes the node that the client is to use.", "2.8.4", O_N_NODES, .syntax = "master-name"},
    {"sentinel|masters", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     sentinel_masters_command, "Lists one master: the node that the client is to use.", "2.8.4",
     O_N_NODES, NULL},
    {"sentinel|myid", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, sentinel_myid_command,
     "Returns the id of the node.", "6.2.0", "O(1)", NULL},
    {"sentinel|replicas", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     sentinel_replicas_command, "Returns an empty list: every node is a master.", "5.0.0", "O(1)",
     .syntax = "master-name"},
    {"sentinel|sentinels", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     sentinel_sentinels_command, "Lists the Sentinel ports of the other nodes that are up.",
     "2.8.4", O_N_NODES, .syntax = "master-name"},
    {"sentinel|slaves", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     sentinel_replicas_command, "Returns an empty list: every node is a master.", "2.8.0", "O(1)",
     .syntax = "master-name"},
    {0},
};

const struct command sentinel_rows[] = {
    {"sentinel", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, NULL,
     "Commands of the Sentinel port.", "2.8.4", O_SUBCOMMAND, sentinel_subcommands},
    {0},
};
