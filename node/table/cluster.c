/* Rows of the command table: the cluster, and Torc's own commands. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

static const struct command torc_check_subcommands[] = {
    {"torc.check|start", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_check_start_command,
     "Has the copies of the slots that the node leads compared.", "7.0.0",
     "O(N) where N is the number of slots; the comparing goes on behind.", NULL},
    {"torc.check|status", 2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_check_status_command,
     "Returns how far that is, and which copies of the node differ.", "7.0.0", O_N_NODES, NULL},
    {0},
};

static const struct command torc_ring_subcommands[] = {
    {"torc.ring|cancel", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_ring_cancel_command,
     "Turns the ring change under way back.", "7.0.0", "O(1)", NULL},
    {"torc.ring|change", -5, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_ring_change_command,
     "Asks for other weights of some nodes.", "7.0.0", O_N_NODES, NULL},
    {0},
};

/* The cluster places slots itself. Commands that would place them by hand share a handler, which
 * refuses them and says what to use instead. */
#define PLACED_BY_HAND(name, arity, summary)                                                       \
    {                                                                                              \
        "cluster|" name, arity, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,               \
            cluster_unsupported_command, summary, "3.0.0", "O(1)", NULL                            \
    }

static const struct command cluster_subcommands[] = {
    PLACED_BY_HAND("addslots", -3, "Refused: slots are placed by the cluster itself."),
    PLACED_BY_HAND("addslotsrange", -4, "Refused: slots are placed by the cluster itself."),
    PLACED_BY_HAND("bumpepoch", 2, "Refused: epochs are agreed upon by the cluster itself."),
    {"cluster|count-failure-reports", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     cluster_count_failure_reports_command, "Returns how many nodes report a node as failing.",
     "3.0.0", O_N_NODES, NULL},
    {"cluster|countkeysinslot", 3, READ, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     cluster_countkeysinslot_command, "Returns how many keys of a slot the node holds.", "3.0.0",
     "O(1)", NULL},
    PLACED_BY_HAND("delslots", -3, "Refused: slots are placed by the cluster itself."),
    PLACED_BY_HAND("delslotsrange", -4, "Refused: slots are placed by the cluster itself."),
    {"cluster|failover", -2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_failover_command,
     "Makes the node primary of all slots that it holds a copy of, without loss.", "3.0.0", "O(1)",
     NULL},
    PLACED_BY_HAND("flushslots", 2, "Refused: slots are placed by the cluster itself."),
    {"cluster|forget", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_forget_command,
     "Removes a node that is down, for good.", "3.0.0", "O(1)", NULL},
    {"cluster|getkeysinslot", 4, READ, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     cluster_getkeysinslot_command, "Returns keys of a slot that the node holds.", "3.0.0",
     "O(N) where N is the number of keys asked for.", NULL},
    {"cluster|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"cluster|info", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_info_command,
     "Describes the state of the cluster.", "3.0.0", O_N_NODES, NULL},
    {"cluster|keyslot", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_keyslot_command,
     "Returns the slot of a key.", "3.0.0", "O(N) where N is the size of the key.", NULL},
    {"cluster|links", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_links_command,
     "Returns the links of the cluster bus.", "7.0.0", "O(1)", NULL},
    PLACED_BY_HAND("meet", -4, "Refused: nodes are started with --join."),
    {"cluster|myid", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_myid_command,
     "Returns the id of the node.", "3.0.0", "O(1)", NULL},
    {"cluster|myshardid", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_myid_command,
     "Returns the id of the node, which is a shard of its own.", "7.2.0", "O(1)", NULL},
    {"cluster|nodes", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_nodes_command,
     "Describes the nodes and their slots as text.", "3.0.0", O_N_NODES, NULL},
    {"cluster|replicas", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_replicas_command,
     "Returns an empty list: every node is shown as a primary.", "5.0.0", "O(1)", NULL},
    PLACED_BY_HAND("replicate", 3, "Refused: the cluster itself decides on replicas."),
    {"cluster|reset", -2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_reset_command,
     "Refused: a node that is stopped is removed with CLUSTER FORGET.", "3.0.0", "O(1)", NULL},
    PLACED_BY_HAND("saveconfig", 2, "Refused: the view is kept by the cluster itself."),
    PLACED_BY_HAND("set-config-epoch", 3, "Refused: epochs are agreed upon by the cluster."),
    PLACED_BY_HAND("setslot", -4, "Refused: slots are placed by the cluster itself."),
    {"cluster|shards", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_shards_command,
     "Returns the slots with the nodes that own them.", "7.0.0", O_N_NODES, NULL},
    {"cluster|slaves", 3, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_replicas_command,
     "Returns an empty list: every node is shown as a primary.", "3.0.0", "O(1)", NULL},
    {"cluster|slot-stats", -4, 0, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_slot_stats_command,
     "Returns what the slots that the node leads hold and are asked for.", "8.0.0",
     "O(N) where N is the number of slots in the range.", NULL},
    {"cluster|slots", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, cluster_slots_command,
     "Returns ranges of slots with the nodes that own them.", "3.0.0", O_N_NODES, NULL},
    {0},
};

const struct command cluster_rows[] = {
    {"cluster", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, NULL, "Commands about the cluster.",
     "3.0.0", O_SUBCOMMAND, cluster_subcommands},

/* between nodes; the view also for client libraries that route by it */
#define BATCH_ROW(name, flags, route, keys)                                                        \
    {                                                                                              \
        name, -3, (flags) | COMMAND_INTERNAL | COMMAND_BATCH, route, keys, GROUP_TRANSACTIONS,     \
            torc_batch_command, "Executes commands on keys of one slot together.", "7.0.0",        \
            "Depends on the commands.", NULL                                                       \
    }
    BATCH_ROW("torc.batch.grow", GROW | COMMAND_KEY_COUNT, ROUTE_SLOT, COUNTED_KEYS),
    BATCH_ROW("torc.batch.local", 0, ROUTE_LOCAL, NO_KEY),
    BATCH_ROW("torc.batch.read", READ | COMMAND_KEY_COUNT, ROUTE_SLOT, COUNTED_KEYS),
    BATCH_ROW("torc.batch.write", WRITE | COMMAND_KEY_COUNT, ROUTE_SLOT, COUNTED_KEYS),
#undef BATCH_ROW
    {"torc.eval", -5, GROW | SCRIPT | COMMAND_INTERNAL, ROUTE_SLOT, COUNTED_BEHIND_TEXT,
     GROUP_SCRIPTING, torc_eval_command, "Executes a Lua script in a slot.", "7.0.0", O_SCRIPT,
     NULL},
    {"torc.eval.local", -5, COMMAND_LONG | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING,
     torc_eval_local_command, "Executes a Lua script without keys.", "7.0.0", O_SCRIPT, NULL},
    {"torc.eval.read", -5, READ | SCRIPT | COMMAND_INTERNAL, ROUTE_SLOT, COUNTED_BEHIND_TEXT,
     GROUP_SCRIPTING, torc_eval_command, "Executes a Lua script that only reads in a slot.",
     "7.0.0", O_SCRIPT, NULL},
    {"torc.fcall", -5, GROW | SCRIPT | COMMAND_INTERNAL, ROUTE_SLOT, COUNTED_BEHIND_TEXT,
     GROUP_SCRIPTING, torc_fcall_command, "Calls a function in a slot.", "7.0.0", O_SCRIPT, NULL},
    {"torc.fcall.local", -5, COMMAND_LONG | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING,
     torc_fcall_local_command, "Calls a function without keys.", "7.0.0", O_SCRIPT, NULL},
    {"torc.fcall.read", -5, READ | SCRIPT | COMMAND_INTERNAL, ROUTE_SLOT, COUNTED_BEHIND_TEXT,
     GROUP_SCRIPTING, torc_fcall_command, "Calls a function that only reads in a slot.", "7.0.0",
     O_SCRIPT, NULL},
    {"torc.running", 1, COMMAND_INTERNAL, ROUTE_ALL_FIRST, NO_KEY, GROUP_SCRIPTING,
     torc_running_command, "Tells which function takes long.", "7.0.0", "O(1)", NULL},
    {"torc.script.add", 3, COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING,
     torc_script_add_command, "Tells another node of a Lua script.", "7.0.0", "O(1)", NULL},
    {"torc.script.find", -2, COMMAND_INTERNAL, ROUTE_ALL_FIRST, NO_KEY, GROUP_SCRIPTING,
     torc_script_find_command, "Returns the Lua script with a SHA-1.", "7.0.0", "O(1)", NULL},
    {"torc.await", -3, READ | BLOCKING | COMMAND_INTERNAL, ROUTE_SLOT, 2, -1, 1, GROUP_TRANSACTIONS,
     torc_await_command, "Waits until one of some keys has a value.", "7.0.0", O_N_ARGUMENTS, NULL},
    {"torc.streamids", -2, READ | COMMAND_INTERNAL, ROUTE_SLOT, ALL_KEYS, GROUP_TRANSACTIONS,
     torc_streamids_command, "Returns the last ids of streams.", "7.2.0", O_N_ARGUMENTS, NULL},
    {"torc.look", -3, READ | COMMAND_INTERNAL, ROUTE_SLOT, 2, -1, 1, GROUP_TRANSACTIONS,
     torc_look_command, "Returns which of some keys has a value.", "7.0.0", O_N_ARGUMENTS, NULL},
    {"torc.pass", -3, READ | COMMAND_INTERNAL | COMMAND_LEVEL_TWO, ROUTE_SLOT, 2, -1, 1,
     GROUP_TRANSACTIONS, torc_pass_command, "Passes kept values on to the next waiters.", "7.0.0",
     O_N_ARGUMENTS, NULL},
    {"torc.slots", -3, BLOCKING | COMMAND_INTERNAL | COMMAND_LEVEL_TWO, ROUTE_LOCAL, NO_KEY,
     GROUP_TRANSACTIONS, torc_slots_command, "Looks for values, or waits, in several slots.",
     "7.0.0", O_N_ARGUMENTS, NULL},
    {"torc.state", -2, READ | COMMAND_INTERNAL, ROUTE_SPLIT_ARRAY, ALL_KEYS, GROUP_TRANSACTIONS,
     torc_state_command, "Returns what WATCH compares.", "7.0.0", O_N_ARGUMENTS, NULL},
#define TOGETHER_ROW(name, flags)                                                                  \
    {                                                                                              \
        name, -3, (flags) | COMMAND_INTERNAL | COMMAND_TOGETHER, ROUTE_SLOT, ONE_KEY,              \
            GROUP_TRANSACTIONS, torc_together_command,                                             \
            "Executes a command whose keys are in several slots.", "7.0.0",                        \
            "Depends on the command.", NULL                                                        \
    }
    TOGETHER_ROW("torc.all.grow", GROW),
    TOGETHER_ROW("torc.all.read", READ),
    TOGETHER_ROW("torc.all.write", WRITE),
#undef TOGETHER_ROW
#define TRANSACTION_ROW(name, arity, flags, handler, summary)                                      \
    {                                                                                              \
        "torc.txn." name, arity, COMMAND_INTERNAL | (flags), ROUTE_LOCAL, NO_KEY,                  \
            GROUP_TRANSACTIONS, handler, summary, "7.0.0", "O(1)", NULL                            \
    }
    TRANSACTION_ROW("find", 2, 0, torc_transaction_find_command,
                    "Says what has become of a transaction."),
    TRANSACTION_ROW("prepare", -2, 0, torc_transaction_prepare_command,
                    "Asks slots whether a transaction may count."),
    TRANSACTION_ROW("prepare.early", -2, 0, torc_transaction_prepare_early_command,
                    "Asks slots for their votes while other slots still execute."),
    TRANSACTION_ROW("prepare.long", -2, COMMAND_LONG, torc_transaction_prepare_command,
                    "Asks slots whether a long transaction may count."),
    TRANSACTION_ROW("run", -4, 0, torc_transaction_run_command,
                    "Executes a command in a slot, as part of a transaction."),
    TRANSACTION_ROW("run.last", -4, 0, torc_transaction_run_last_command,
                    "Executes the last command of a transaction in a slot."),
    TRANSACTION_ROW("run.long", -4, COMMAND_LONG, torc_transaction_run_command,
                    "Executes a command in a slot, as part of a long transaction."),
    TRANSACTION_ROW("settle", 3, 0, torc_transaction_settle_command,
                    "Tells a slot whether a transaction counts."),
    TRANSACTION_ROW("visit", -3, COMMAND_NODE_PART | COMMAND_LEVEL_TWO,
                    torc_transaction_visit_command,
                    "Executes a node's part of a command, as part of a transaction."),
#undef TRANSACTION_ROW
    {"torc.clearslot", 3, WRITE | COMMAND_INTERNAL | COMMAND_LEVEL_TWO, ROUTE_SLOT, ONE_KEY,
     GROUP_TRANSACTIONS, torc_clearslot_command,
     "Deletes the keys of a slot, as part of a transaction.", "0.2.0",
     "O(N) where N is the number of keys of the slot.", NULL},
    {"torc.deleteback", 4, WRITE | COMMAND_INTERNAL | COMMAND_BATCH | COMMAND_LEVEL_TWO, ROUTE_SLOT,
     3, 3, 1, GROUP_TRANSACTIONS, torc_writeback_command,
     "Deletes a key for a command on keys of several slots.", "0.2.0", "That of DEL.", NULL},
    {"torc.writeback", -6, GROW | COMMAND_INTERNAL | COMMAND_BATCH | COMMAND_LEVEL_TWO, ROUTE_SLOT,
     3, 3, 1, GROUP_TRANSACTIONS, torc_writeback_command,
     "Writes the result of a command on keys of several slots.", "0.2.0", "That of RESTORE.", NULL},
    {"torc.check", -2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, NULL,
     "Commands about comparing copies.", "7.0.0", O_SUBCOMMAND, torc_check_subcommands},
    {"torc.listens", 3, COMMAND_INTERNAL | COMMAND_LEVEL_ONE, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB,
     torc_listens_command, "Says what the clients of a node listen to.", "0.1.0", "O(N)", NULL},
    {"torc.messages", -7, COMMAND_INTERNAL | COMMAND_LEVEL_ONE, ROUTE_LOCAL, NO_KEY, GROUP_PUBSUB,
     torc_messages_command, "Delivers messages to the clients of a node.", "0.1.0", "O(N)", NULL},
    {"torc.changes", -1, COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_changes_command,
     "Tells another node of all changes.", "7.0.0", "O(N) where N is the number of prefixes.",
     NULL},
    {"torc.crashed", 4, LOADING | COMMAND_INTERNAL | COMMAND_LEVEL_TWO, ROUTE_LOCAL, NO_KEY,
     GROUP_CLUSTER, torc_crashed_command, "Names the request that has crashed a node.", "0.2.0",
     "O(1)", NULL},
    {"torc.totals", -1, READ | COMMAND_INTERNAL, ROUTE_ALL_CONCAT, NO_KEY, GROUP_SERVER,
     torc_totals_command, "Reports figures that INFO adds up.", "7.0.0", O_N_NODES, NULL},
    {"torc.deliver", 5, WRITE | COMMAND_INTERNAL, ROUTE_SLOT, ONE_KEY, GROUP_STREAM,
     torc_deliver_command, "Makes entries pending at a consumer.", "7.0.0", O_PENDING, NULL},
    {"torc.flushslot", 2, WRITE | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_flushslot_command, "Deletes all keys of a slot.", "7.0.0",
     "O(N) where N is the number of keys of the slot.", NULL},
    {"torc.gossip", -1, LOADING | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_gossip_command, "Exchanges what nodes know about each other.", "7.0.0", O_N_NODES, NULL},
    {"torc.lock", -4, GROW | FAST, ROUTE_SLOT, ONE_KEY, GROUP_STRING, torc_lock_command,
     "Takes a lock, or makes it last longer, and returns its fencing token.", "7.0.0", "O(1)",
     NULL},
    {"torc.once", -6, WRITE | FAST | COMMAND_NAMES_WRITE, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_once_command, "Carries a write out once, however often it is sent.", "7.0.0",
     "Depends on the command that is carried out.", NULL},
    {"torc.quorum", -1, LOADING | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_quorum_command, "Carries a message between voters.", "7.0.0", "O(1)", NULL},
    {"torc.ring", -2, ADMIN, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, NULL,
     "Commands about changes of the ring.", "7.0.0", O_SUBCOMMAND, torc_ring_subcommands},
    {"torc.scan", -4, READ | COMMAND_INTERNAL | COMMAND_NODE_PART, ROUTE_LOCAL, NO_KEY,
     GROUP_CLUSTER, torc_scan_command, "Goes through the keys of one node from a position.",
     "7.0.0", "O(N) where N is the number of keys asked for.", NULL},
    {"torc.settings", -1, LOADING | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_settings_command, "Carries a message about the settings of the cluster.", "7.0.0", "O(1)",
     NULL},
    {"torc.swapslot", -4, WRITE | COMMAND_INTERNAL | COMMAND_ANY_KEY, ROUTE_SPLIT_OK, 1, -1, 3,
     GROUP_SERVER, torc_swapslot_command, "SWAPDB in the slots of keys.", "7.0.0", "O(1)", NULL},
    {"torc.room", -3, COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_room_command,
     "Says how much room a replica has or needs.", "7.0.0", "O(1)", NULL},
    {"torc.take", -1, COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_take_command,
     "Asks a node to take slots over.", "7.0.0", "O(N) where N is the number of slots.", NULL},
    {"torc.twins", -1, LOADING | COMMAND_INTERNAL, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER,
     torc_twins_command, "Tells of two processes with one identity.", "7.0.0", "O(1)", NULL},
    {"torc.unlock", 3, WRITE | FAST, ROUTE_SLOT, ONE_KEY, GROUP_STRING, torc_unlock_command,
     "Gives a lock back.", "7.0.0", "O(1)", NULL},
    {"torc.view", -1, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, torc_view_command,
     "Returns the view of the cluster.", "7.0.0", O_N_NODES, NULL},
    {0},
};
