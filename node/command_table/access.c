/* Rows of the command table: users and rate limits. */
#include "node/commands/describe/row_shorthands.h"
#include "node/commands/handlers.h"

#define O_N_USERS "O(N) where N is the number of users."
#define O_N_RULES "O(N) where N is the number of the user's rules."
#define O_N_LIMITS "O(N) where N is the number of limits."

static const struct command acl_subcommands[] = {
    {"acl|cat", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_cat_command,
     "Lists the categories, or the commands of one.", "6.0.0", "O(1)", .syntax = "[category]",
     .info = NOSCRIPT | STALE},
    {"acl|deluser", -3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_deluser_command,
     "Deletes users and closes their connections, at every node.", "6.0.0", O_N_USERS,
     .syntax = "username ...", .traits = TRAIT_DROPS_USERS, .info = NOSCRIPT | STALE | ON_NODES},
    {"acl|dryrun", -4, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_dryrun_command,
     "Tells whether a user may run a command, without running it.", "7.0.0", O_N_RULES,
     .syntax = "username command [arg ...]", SECRETS({NULL, 4}), .sentinel = SENTINEL_SERVES,
     .info = NOSCRIPT | STALE},
    {"acl|genpass", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_genpass_command,
     "Returns a random password.", "6.0.0", "O(1)", .syntax = "[bits:int]",
     .info = NOSCRIPT | STALE},
    {"acl|getuser", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_getuser_command,
     "Describes a user.", "6.0.0", O_N_RULES, .syntax = "username", .sentinel = SENTINEL_SERVES,
     .info = NOSCRIPT | STALE},
    {"acl|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, server_help_command,
     "Lists the subcommands.", "6.0.0", "O(1)", AS_HELP},
    {"acl|list", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_list_command,
     "Returns the users as lines of an ACL file.", "6.0.0", O_N_USERS, .sentinel = SENTINEL_SERVES,
     .info = NOSCRIPT | STALE},
    {"acl|load", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_file_command,
     "Replaces the cluster's users by those of the node's ACL file.", "6.0.0", O_N_USERS,
     .traits = TRAIT_DROPS_USERS, .info = NOSCRIPT | STALE},
    {"acl|log", -2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_log_command,
     "Returns or clears the requests and logins that the node has refused.", "6.0.0",
     "O(N) where N is the number of entries.", .syntax = "[count:int | RESET]",
     .sentinel = SENTINEL_SERVES, .info = NOSCRIPT | STALE},
    {"acl|save", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_file_command,
     "Writes the cluster's users to the node's ACL file.", "6.0.0", O_N_USERS,
     .info = NOSCRIPT | STALE | ON_NODES},
    {"acl|setuser", -3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_setuser_command,
     "Creates or changes a user at every node.", "6.0.0", O_N_USERS,
     .syntax = "username [rule ...]", SECRETS({NULL, 2}), .info = NOSCRIPT | STALE | ON_NODES},
    {"acl|users", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_users_command,
     "Returns the names of the users.", "6.0.0", O_N_USERS, .sentinel = SENTINEL_SERVES,
     .info = NOSCRIPT | STALE},
    {"acl|whoami", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, acl_whoami_command,
     "Returns the name of the connection's user.", "6.0.0", "O(1)", .traits = TRAIT_DIAGNOSTIC,
     .info = NOSCRIPT | STALE},
    {0},
};

/* A limit must not prevent its own removal, so these are not counted. */
static const struct command limit_subcommands[] = {
    {"torc.limit|del", 4, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, torc_limit_change_command,
     "Removes the rate limit of a user or key prefix.", "7.2.0", O_N_LIMITS,
     .syntax = "(USER username | PREFIX prefix)", .traits = TRAIT_UNLIMITED},
    {"torc.limit|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, server_help_command,
     "Lists the subcommands.", "7.2.0", "O(1)", AS_HELP},
    {"torc.limit|list", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, torc_limit_list_command,
     "Returns the rate limits, and how many commands each has refused at the node.", "7.2.0",
     O_N_LIMITS, .traits = TRAIT_UNLIMITED},
    {"torc.limit|set", -5, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, torc_limit_change_command,
     "Limits the commands a second of a user or key prefix, at every node.", "7.2.0", O_N_LIMITS,
     .syntax = "(USER username | PREFIX prefix) per-second:int [BURST burst:int]",
     .traits = TRAIT_UNLIMITED},
    {0},
};

const struct command access_rows[] = {
    {"acl", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about users.", "6.0.0",
     O_SUBCOMMAND, acl_subcommands, .sentinel = SENTINEL_SERVES},
    {"torc.limit", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about rate limits.",
     "7.2.0", O_SUBCOMMAND, limit_subcommands},
    {"torc.seed", 3, FAST | LOADING | NO_AUTH, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, torc_seed_command,
     "Lets a joining node ask for the view.", "7.2.0", "O(1)", .syntax = "username proof",
     SECRETS({NULL, 2})},
    {0},
};
