/* Rows of the command table: messages. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

#define O_ALL_CHANNELS "O(N) where N is the number of channels that have subscribers."

static const struct command pubsub_subcommands[] = {
    {"pubsub|channels", -2, LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_PUBSUB, pubsub_channels_command,
     "Lists the channels that have subscribers.", "2.8.0", O_ALL_CHANNELS, .syntax = "[pattern]",
     .merge = &merge_union},
    {"pubsub|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, server_help_command,
     "Lists the subcommands.", "6.2.0", "O(1)", NULL},
    {"pubsub|numpat", 2, LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_PUBSUB, pubsub_numpat_command,
     "Counts the patterns that have subscribers, at each node.", "2.8.0", "O(1)",
     .merge = &merge_ok_or_sum},
    {"pubsub|numsub", -2, LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_PUBSUB, pubsub_numsub_command,
     "Counts the subscribers of channels.", "2.8.0", O_N_CHANNELS, .syntax = "[channel ...]",
     .merge = &merge_counts},
    {"pubsub|shardchannels", -2, LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_PUBSUB,
     pubsub_shardchannels_command, "Lists the shard channels that have subscribers.", "7.0.0",
     O_ALL_CHANNELS, .syntax = "[pattern]", .merge = &merge_union},
    {"pubsub|shardnumsub", -2, LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_PUBSUB,
     pubsub_shardnumsub_command, "Counts the subscribers of shard channels.", "7.0.0", O_N_CHANNELS,
     .syntax = "[shardchannel ...]", .merge = &merge_counts},
    {0},
};

const struct command pubsub_rows[] = {
    {"psubscribe", -2, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, psubscribe_command,
     "Subscribes the connection to channels by patterns of their names.", "2.0.0", O_N_CHANNELS,
     .syntax = "pattern ..."},
    {"publish", 3, FAST | LOADING | SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, publish_command,
     "Sends a message to the subscribers of a channel, and returns how many there are.", "2.0.0",
     O_N_SUBSCRIBERS, .syntax = "channel message"},
    {"pubsub", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, NULL, "Commands about subscribers.",
     "2.8.0", O_SUBCOMMAND, pubsub_subcommands},
    {"punsubscribe", -1, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB,
     punsubscribe_command, "Ends subscriptions to patterns.", "2.0.0", O_N_CHANNELS,
     .syntax = "[pattern ...]"},
    {"spublish", 3, FAST | LOADING | SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, spublish_command,
     "Sends a message to the subscribers of a shard channel, and returns how many there are.",
     "7.0.0", O_N_SUBSCRIBERS, .syntax = "shardchannel message"},
    {"ssubscribe", -2, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, ssubscribe_command,
     "Subscribes the connection to shard channels.", "7.0.0", O_N_CHANNELS,
     .syntax = "shardchannel ..."},
    {"subscribe", -2, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB, subscribe_command,
     "Subscribes the connection to channels.", "2.0.0", O_N_CHANNELS, .syntax = "channel ..."},
    {"sunsubscribe", -1, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB,
     sunsubscribe_command, "Ends subscriptions to shard channels.", "7.0.0", O_N_CHANNELS,
     .syntax = "[shardchannel ...]"},
    {"unsubscribe", -1, LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB,
     unsubscribe_command, "Ends subscriptions to channels.", "2.0.0", O_N_CHANNELS,
     .syntax = "[channel ...]"},

    {0},
};
