/* Rows of the command table: streams. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

#define O_IDS_IN_GROUPS "O(M*log(N)) for M ids and N entries; with DELREF or ACKED, for each group."

static const struct command xgroup_subcommands[] = {
    {"xgroup|create", -5, GROW | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xgroup_create_command, "Creates a consumer group.", "5.0.0", "O(1)",
     .syntax = "key group (id | $) [MKSTREAM] [ENTRIESREAD entries-read:int]"},
    {"xgroup|createconsumer", 5, GROW | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xgroup_createconsumer_command, "Creates a consumer in a group.", "6.2.0", "O(1)",
     .syntax = "key group consumer"},
    {"xgroup|delconsumer", 5, WRITE | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xgroup_delconsumer_command, "Deletes a consumer from a group.", "5.0.0",
     "O(N) where N is the number of its pending entries.", .syntax = "key group consumer"},
    {"xgroup|destroy", 4, WRITE | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xgroup_destroy_command, "Deletes a consumer group.", "5.0.0",
     "O(N) where N is the number of pending entries.", .syntax = "key group"},
    {"xgroup|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_STREAM, xgroup_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"xgroup|setid", -5, WRITE | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xgroup_setid_command, "Sets the last entry that a consumer group has had.", "5.0.0", "O(1)",
     .syntax = "key group (id | $) [ENTRIESREAD entries-read:int]"},
    {0},
};

static const struct command xinfo_subcommands[] = {
    {"xinfo|consumers", 4, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xinfo_consumers_command, "Describes the consumers of a group.", "5.0.0", "O(1)",
     .syntax = "key group"},
    {"xinfo|groups", 3, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xinfo_groups_command, "Describes the consumer groups of a stream.", "5.0.0", "O(1)",
     .syntax = "key"},
    {"xinfo|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_STREAM, xinfo_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"xinfo|stream", -3, READ_PRIMARY | COMMAND_LEVEL_ONE, ROUTE_SLOT, SECOND_IS_KEY, GROUP_STREAM,
     xinfo_stream_command, "Describes a stream.", "5.0.0",
     "O(N) where N is the number of entries returned.", .syntax = "key [FULL [COUNT count:int]]"},
    {0},
};

const struct command stream_rows[] = {
    {"xack", -4, WRITE | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xack_command,
     "Acknowledges entries that a consumer group has had.", "5.0.0", O_PENDING,
     .syntax = "key group id ..."},
    {"xackdel", -6, WRITE | FAST | COMMAND_LEVEL_TWO, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xackdel_command, "Acknowledges entries that a consumer group has had, and removes them.",
     "8.2.0", O_IDS_IN_GROUPS,
     .syntax = "key group [KEEPREF | DELREF | ACKED] IDS numids:int id ..."},
    {"xadd", -5, GROW | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xadd_command,
     "Adds an entry to a stream, and trims it if asked; creates it when absent.", "5.0.0",
     "O(1), and O(N) for N entries that are trimmed.",
     .syntax = "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [(MAXLEN | MINID) [= | ~] threshold "
               "[LIMIT count:int]] (* | id) (field value) ..."},
    {"xautoclaim", -6, WRITE | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xautoclaim_command, "Gives a consumer what others have left pending for long.", "6.2.0",
     O_PENDING, .syntax = "key group consumer min-idle-time start [COUNT count:int] [JUSTID]"},
    {"xclaim", -6, WRITE | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xclaim_command, "Gives a consumer pending entries of others.", "5.0.0", O_PENDING,
     .syntax =
         "key group consumer min-idle-time id ... [IDLE ms:int] [TIME unix-time-milliseconds:time] "
         "[RETRYCOUNT count:int] [FORCE] [JUSTID] [LASTID lastid]"},
    {"xdel", -3, WRITE | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xdel_command,
     "Removes entries from a stream by their ids.", "5.0.0",
     "O(M*log(N)) where N is the size of the stream and M the number of ids.",
     .syntax = "key id ..."},
    {"xdelex", -5, WRITE | FAST | COMMAND_LEVEL_TWO, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xdelex_command, "Removes entries from a stream, with regard to its consumer groups.", "8.2.0",
     O_IDS_IN_GROUPS, .syntax = "key [KEEPREF | DELREF | ACKED] IDS numids:int id ..."},
    {"xgroup", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_STREAM, NULL, "Commands about consumer groups.",
     "5.0.0", O_SUBCOMMAND, xgroup_subcommands},
    {"xinfo", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_STREAM, NULL, "Commands that describe streams.",
     "5.0.0", O_SUBCOMMAND, xinfo_subcommands},
    {"xlen", 2, READ | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xlen_command,
     "Returns the number of entries of a stream.", "5.0.0", "O(1)", .syntax = "key"},
    {"xpending", -3, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xpending_command,
     "Returns what a consumer group has had and not acknowledged.", "5.0.0", O_PENDING,
     .syntax = "key group [[IDLE min-idle-time:int] start end count:int [consumer]]"},
    {"xrange", -4, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xrange_command,
     "Returns the entries of a stream between two ids.", "5.0.0", O_STREAM_RANGE,
     .syntax = "key start end [COUNT count:int]"},
    {"xread", -4, READ | COMMAND_KEY_STREAMS | COMMAND_LEVEL_ONE, ROUTE_LOCAL, NO_KEY, GROUP_STREAM,
     xread_command, "Returns what several streams have behind an id each; waits for it.", "5.0.0",
     O_STREAM_RANGE, .syntax = "[COUNT count:int] [BLOCK milliseconds:int] STREAMS key ... id ..."},
    {"xreadgroup", -7, WRITE | COMMAND_KEY_STREAMS | COMMAND_LEVEL_ONE, ROUTE_LOCAL, NO_KEY,
     GROUP_STREAM, xreadgroup_command,
     "Returns entries of streams that a consumer group has not had.", "5.0.0", O_PENDING,
     .syntax = "GROUP group consumer [COUNT count:int] [BLOCK milliseconds:int] [NOACK] STREAMS "
               "key ... id ..."},
    {"xrevrange", -4, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xrevrange_command, "Returns the entries of a stream between two ids, the last one first.",
     "5.0.0", O_STREAM_RANGE, .syntax = "key end start [COUNT count:int]"},
    {"xsetid", -3, GROW | FAST | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     xsetid_command, "Sets the last id of a stream, and what else it remembers.", "5.0.0", "O(1)",
     .syntax = "key last-id [ENTRIESADDED entries-added:int] [MAXDELETEDID max-deleted-id]"},
    {"xtrim", -4, WRITE | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_STREAM, xtrim_command,
     "Removes the oldest entries of a stream.", "5.0.0",
     "O(N) where N is the number of entries removed.",
     .syntax =
         "key (MAXLEN | MINID) [= | ~] threshold [LIMIT count:int] [KEEPREF | DELREF | ACKED]"},

    {0},
};
