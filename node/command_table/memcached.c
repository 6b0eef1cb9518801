/* Rows of the command table: what the memcached port sends, besides the commands on items. */
#include "node/command_table/row_shorthands.h"
#include "node/commands/handlers.h"

const struct command memcached_rows[] = {
    {"item.cluster", -1, 0, ROUTE_ALL_NODES, NO_KEY, GROUP_CONNECTION, item_cluster_command,
     "Lists the memcached ports of all nodes, for ElastiCache's config get cluster.", "7.0.0",
     O_N_NODES, .syntax = "[TLS]", .merge = &merge_union, .level = 4},
    {"item.flush", 2, WRITE, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, item_flush_command,
     "Deletes all keys of the database, now or later: memcached's flush_all.", "7.0.0", O_N_KEYS,
     .syntax = "time:int", .level = 3, .traits = TRAIT_ALL_KEYS,
     .categories = ACL_KEYSPACE | ACL_DANGEROUS},
    {"item.noop", 1, FAST | LOADING | NO_AUTH, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     item_noop_command,
     "Does nothing: stands for a request that the memcached port answers itself.", "7.0.0", "O(1)",
     .level = 3, .traits = TRAIT_UNORDERED},
    {"item.stats", -1, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, item_stats_command,
     "Returns the figures of this node as memcached's stats does.", "7.0.0", O_N_CLIENTS,
     .syntax = "[group]", .level = 3, .traits = TRAIT_DIAGNOSTIC, .categories = ACL_DANGEROUS},
    {0},
};
