/* Rows of the command table: Redis's commands for modules and replication, features that Torc does
 * not have in that form. */
#include "node/commands/describe/row_shorthands.h"
#include "node/commands/handlers.h"

/* The client port accepts REPLICAOF NO ONE, but at the replica port OK would promise writes. */
#define STAYS_REPLICA "ERR the replica port is always a replica; write to the client port"

static const struct command module_subcommands[] = {
    {"module|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, server_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", AS_HELP},
    {"module|list", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, module_list_command,
     "Returns the modules of Redis whose types Torc has built in.", "4.0.0", "O(1)",
     .info = NOSCRIPT | TIP_ANY_ORDER},
    {"module|load", -3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, refused_command,
     "Refused: Torc has no modules.", "4.0.0", "O(1)", .syntax = "path [arg ...]",
     .info = NOSCRIPT | INFO_NO_ASYNC_LOADING},
    {"module|loadex", -3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, refused_command,
     "Refused: Torc has no modules.", "7.0.0", "O(1)",
     .syntax = "path [(CONFIG name value) ...] [ARGS args ...]",
     .info = NOSCRIPT | INFO_NO_ASYNC_LOADING},
    {"module|unload", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, refused_command,
     "Refused: Torc has no modules.", "4.0.0", "O(1)", .syntax = "name",
     .info = NOSCRIPT | INFO_NO_ASYNC_LOADING},
    {0},
};

const struct command unsupported_rows[] = {
    {"failover", -1, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, refused_command,
     "Refused: send CLUSTER FAILOVER to the node that is to lead.", "6.2.0", "O(1)",
     .syntax = "[TO host port:int [FORCE]] [ABORT] [TIMEOUT milliseconds:int]",
     .info = NOSCRIPT | STALE},
    {"migrate", -6, WRITE, ROUTE_LOCAL, NO_KEY, GROUP_GENERIC, refused_command,
     "Refused: a node connects to no other server; copy keys with DUMP and RESTORE.", "2.6.0",
     "O(1)",
     .syntax = "host port:int (key | \"\") destination-db:int timeout:int [COPY] [REPLACE] [AUTH "
               "password | AUTH2 username password] [KEYS key ...]",
     SECRETS({"auth", 1}, {"auth2", 2}), .info = TIP_ANY_OUTPUT},
    {"module", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about modules.", "4.0.0",
     O_SUBCOMMAND, module_subcommands},
    {"psync", -3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, refused_command,
     "Refused: Redis cannot replicate Torc; copy keys with redis-cli --rdb, or DUMP and RESTORE.",
     "2.8.0", "O(1)", .syntax = "replicationid offset:int", .traits = TRAIT_NO_MULTI,
     .info = NOSCRIPT | INFO_NO_ASYNC_LOADING | INFO_NO_MULTI},
    {"replicaof", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, replicaof_command,
     "Refused: the cluster places replicas itself; start a node with --join.", "5.0.0", "O(1)",
     .syntax = "(host port:int | NO ONE)", .replica_error = STAYS_REPLICA,
     .info = NOSCRIPT | STALE | INFO_NO_ASYNC_LOADING},
    {"role", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, role_command,
     "Returns the role of the node, which is always master.", "2.8.12", "O(1)",
     .categories = ACL_ADMIN | ACL_DANGEROUS, .sentinel = SENTINEL_SERVES,
     .info = NOSCRIPT | STALE},
    {"slaveof", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, replicaof_command,
     "Refused: the cluster places replicas itself; start a node with --join.", "1.0.0", "O(1)",
     .syntax = "(host port:int | NO ONE)", .replica_error = STAYS_REPLICA,
     .info = NOSCRIPT | STALE | INFO_NO_ASYNC_LOADING},
    {0},
};
