/* Rows of the command table: the slow log, latency and MONITOR. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

#define O_N_ENTRIES "O(N) where N is the number of entries."

static const struct command latency_subcommands[] = {
    {"latency|doctor", 2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     latency_doctor_command, "Explains the latency spikes of the node.", "2.8.13", "O(1)", NULL},
    {"latency|graph", 3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, latency_graph_command,
     "Draws the latency spikes of an event.", "2.8.13", "O(1)", .syntax = "event"},
    {"latency|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, server_help_command,
     "Lists the subcommands.", "2.8.13", "O(1)", NULL},
    {"latency|histogram", -2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     latency_histogram_command, "Returns the distribution of the times of commands.", "7.0.0",
     "O(N) where N is the number of commands.", .syntax = "[command ...]"},
    {"latency|history", 3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     latency_history_command, "Returns the latency spikes of an event.", "2.8.13", "O(1)",
     .syntax = "event"},
    {"latency|latest", 2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     latency_latest_command, "Returns the latest and the worst spike of each event.", "2.8.13",
     "O(1)", NULL},
    {"latency|reset", -2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, latency_reset_command,
     "Forgets the latency spikes of some events, or of all.", "2.8.13", "O(1)",
     .syntax = "[event ...]"},
    {0},
};

static const struct command slowlog_subcommands[] = {
    {"slowlog|get", -2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, slowlog_get_command,
     "Returns the latest slow commands.", "2.2.12", O_N_ENTRIES, .syntax = "[count:int]"},
    {"slowlog|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, server_help_command,
     "Lists the subcommands.", "6.2.0", "O(1)", NULL},
    {"slowlog|len", 2, ADMIN | COMMAND_LEVEL_ONE, ROUTE_ALL_ANY, NO_KEY, GROUP_SERVER,
     slowlog_len_command, "Returns the number of entries in the slow log.", "2.2.12", O_N_NODES,
     NULL},
    {"slowlog|reset", 2, ADMIN | COMMAND_LEVEL_ONE, ROUTE_ALL_ANY, NO_KEY, GROUP_SERVER,
     slowlog_reset_command, "Empties the slow log.", "2.2.12", O_N_ENTRIES, NULL},
    {0},
};

const struct command observe_rows[] = {
    {"latency", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about latency.", "2.8.13",
     O_SUBCOMMAND, latency_subcommands},
    {"monitor", 1, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, monitor_command,
     "Streams the commands that clients send.", "1.0.0", O_N_CLIENTS, NULL},
    {"slowlog", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SERVER, NULL, "Commands about the slow log.",
     "2.2.12", O_SUBCOMMAND, slowlog_subcommands},
    {"torc.monitor", 2, COMMAND_INTERNAL | COMMAND_LEVEL_ONE, ROUTE_LOCAL, NO_KEY, GROUP_SERVER,
     torc_monitor_command, "Returns the lines for monitors from a position on.", "7.2.0",
     "O(N) where N is the size of the lines.", NULL},
    {"torc.slowlog", 2, COMMAND_INTERNAL | COMMAND_LEVEL_ONE, ROUTE_ALL_TEXT, NO_KEY, GROUP_SERVER,
     torc_slowlog_command, "Returns the latest slow commands of one node.", "7.2.0", O_N_ENTRIES,
     NULL},
    {0},
};
