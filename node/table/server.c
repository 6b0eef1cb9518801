/* Rows of the command table: the server. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

static const struct command command_subcommands[] = {
    {"command|count", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_count_command,
     "Returns the number of commands.", "2.8.13", "O(1)", NULL},
    {"command|docs", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_docs_command,
     "Documents commands.", "7.0.0", "O(N) where N is the number of commands.", NULL},
    {"command|getkeys", -3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_getkeys_command,
     "Returns the keys among the arguments of a command.", "2.8.13",
     "O(N) where N is the number of arguments.", NULL},
    {"command|getkeysandflags", -3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     command_getkeysandflags_command,
     "Returns the keys among the arguments of a command and how they are used.", "7.0.0",
     "O(N) where N is the number of arguments.", NULL},
    {"command|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"command|info", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_info_command,
     "Describes commands.", "2.8.13", "O(N) where N is the number of commands.", NULL},
    {"command|list", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_list_command,
     "Returns the names of the commands.", "7.0.0", "O(N) where N is the number of commands.",
     NULL},
    {0},
};

static const struct command config_subcommands[] = {
    {"config|get", -3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, config_get_command,
     "Returns settings of the node.", "2.0.0", "O(N) where N is the number of settings.", NULL},
    {"config|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, config_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"config|resetstat", 2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     config_resetstat_command, "Zeroes the counters that INFO shows.", "2.0.0", "O(1)", NULL},
    {"config|rewrite", 2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     config_rewrite_command, "Writes the settings to the configuration file.", "2.8.0", "O(1)",
     NULL},
    {"config|set", -4, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, config_set_command,
     "Changes settings of the node.", "2.0.0", "O(N) where N is the number of settings.", NULL},
    {0},
};

static const struct command debug_subcommands[] = {
    {"debug|damage", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, debug_damage_command,
     "Deletes a key from the node's copy of a slot that another node leads.", "1.0.0", "O(1)",
     NULL},
    {"debug|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, debug_help_command,
     "Lists the subcommands.", "1.0.0", "O(1)", NULL},
    {"debug|sleep", 3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, debug_sleep_command,
     "Stops a worker for a time.", "1.0.0", "O(1)", NULL},
    {0},
};

static const struct command memory_subcommands[] = {
    {"memory|doctor", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, memory_doctor_command,
     "Says what is wrong with the node's memory.", "4.0.0", "O(1)", NULL},
    {"memory|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, memory_help_command,
     "Lists the subcommands.", "4.0.0", "O(1)", NULL},
    {"memory|malloc-stats", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, memory_malloc_stats_command,
     "Returns the allocator's own report.", "4.0.0", "Depends on the memory allocated.", NULL},
    {"memory|purge", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, memory_purge_command,
     "Asks the allocator to give memory back.", "4.0.0", "Depends on the memory allocated.", NULL},
    {"memory|stats", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, memory_stats_command,
     "Returns what the node's memory is used for.", "4.0.0", "O(1)", NULL},
    {"memory|usage", -3, READ, ROUTE_SLOT, SECOND_IS_KEY, GROUP_SERVER, memory_usage_command,
     "Returns how many bytes a key and its value take.", "4.0.0", "O(1)", NULL},
    {0},
};

const struct command server_rows[] = {
    {"command", -1, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, command_command,
     "Describes all commands.", "2.8.13", "O(N) where N is the number of commands.",
     command_subcommands},
    {"config", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL,
     "Commands about the settings of the node.", "2.0.0", O_SUBCOMMAND, config_subcommands},
    {"dbsize", 1, READ | FAST, ROUTE_ALL_SUM, NO_KEY, GROUP_SERVER, dbsize_command,
     "Returns the number of keys of the database.", "1.0.0", O_N_NODES, NULL},
    {"debug", -2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL,
     "Commands for finding faults.", "1.0.0", O_SUBCOMMAND, debug_subcommands},
    {"flushall", -1, WRITE, ROUTE_ALL_OK, NO_KEY, GROUP_SERVER, flushall_command,
     "Deletes all keys of all databases.", "1.0.0", O_N_KEYS, NULL},
    {"flushdb", -1, WRITE, ROUTE_ALL_OK, NO_KEY, GROUP_SERVER, flushdb_command,
     "Deletes all keys of the database.", "1.0.0", O_N_KEYS, NULL},
    {"info", -1, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, info_command,
     "Describes the node and its counters.", "1.0.0", "O(1)", NULL},
    {"memory", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about memory.", "4.0.0",
     O_SUBCOMMAND, memory_subcommands},
    {"shutdown", -1, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, shutdown_command,
     "Stops the node.", "1.0.0", "O(1)", NULL},
    {"swapdb", 3, WRITE | FAST, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, swapdb_command,
     "Exchanges the keys of two databases.", "4.0.0", "O(N) where N is the number of slots.", NULL},
    {"time", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, time_command,
     "Returns the time of the node.", "2.6.0", "O(1)", NULL},
    {0},
};
