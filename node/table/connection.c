/* Rows of the command table: connections. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

/* The filters of CLIENT KILL and CLIENT LIST that Redis 7.4 does not have. The macro's argument
 * separates them. */
#define NEWER_FILTERS(OR)                                                                          \
    "[NAME name]" OR "[IDLE seconds:int]" OR "[FLAGS flags]" OR "[LIB-NAME libname]" OR            \
    "[LIB-VER libver]" OR "[DB db:int]" OR "[CAPA capa]" OR "[IP ip]" OR                           \
    "[NOT-ID client-id:int ...]" OR "[NOT-TYPE (NORMAL | MASTER | REPLICA | PUBSUB)]" OR           \
    "[NOT-USER username]" OR "[NOT-ADDR ip:port]" OR "[NOT-LADDR ip:port]" OR "[NOT-NAME name]" OR \
    "[NOT-FLAGS flags]" OR "[NOT-LIB-NAME libname]" OR "[NOT-LIB-VER libver]" OR                   \
    "[NOT-DB db:int]" OR "[NOT-CAPA capa]" OR "[NOT-IP ip]"

static const struct command client_subcommands[] = {
    {"client|caching", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_caching_command,
     "Says whether what the next command reads is tracked.", "6.0.0", "O(1)",
     .syntax = "(YES | NO)"},
    {"client|capa", -3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_capa_command,
     "Notes what the client is capable of.", "8.0.0", "O(1)", .syntax = "capability ..."},
    {"client|getname", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_getname_command,
     "Returns the name of the connection.", "2.6.9", "O(1)", NULL},
    {"client|getredir", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_getredir_command,
     "Returns the client that tracking notifications are redirected to.", "6.0.0", "O(1)", NULL},
    {"client|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, server_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"client|id", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_id_command,
     "Returns the unique id of the connection.", "5.0.0", "O(1)", NULL},
    {"client|info", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_info_command,
     "Describes the connection.", "6.2.0", "O(1)", NULL},
    {"client|kill", -3, ADMIN | LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_CONNECTION,
     client_kill_command, "Closes connections.", "2.4.0", O_N_CLIENTS,
     .syntax = "(ip:port | ([ID client-id:int ...] | [TYPE (NORMAL | MASTER | SLAVE | REPLICA | "
               "PUBSUB)] | [USER username] | [ADDR ip:port] | [LADDR ip:port] | [SKIPME (YES | "
               "NO)] | [MAXAGE maxage:int] | " NEWER_FILTERS(" | ") ") ...)",
     .merge = &merge_ok_or_sum},
    {"client|list", -2, ADMIN | LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_CONNECTION,
     client_list_command, "Describes the connections.", "2.4.0", O_N_CLIENTS,
     .syntax =
         "[TYPE (NORMAL | MASTER | REPLICA | PUBSUB)] [ID client-id:int ...] [USER username] [ADDR "
         "ip:port] [LADDR ip:port] [SKIPME (YES | NO)] [MAXAGE maxage:int] " NEWER_FILTERS(" "),
     .merge = &merge_texts},
    {"client|maint_notifications", -3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_maint_notifications_command, "Asks to be told to move before the node stops.", "7.0.0",
     "O(1)", .syntax = "(ON | OFF) [MOVING-ENDPOINT-TYPE type]"},
    {"client|no-evict", 3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_no_evict_command, "Exempts the connection from being closed to free memory.", "7.0.0",
     "O(1)", .syntax = "(ON | OFF)"},
    {"client|no-touch", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_no_touch_command,
     "Makes the connection's reads not count as use of a key.", "7.2.0", "O(1)",
     .syntax = "(ON | OFF)"},
    {"client|pause", -3, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_pause_command, "Holds the commands of the node's clients back for a time.", "2.9.50",
     "O(1)", .syntax = "timeout:int [WRITE | ALL]"},
    {"client|pipeline-order", -2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_pipeline_order_command,
     "Sets or shows the order of the connection's commands: STRICT, RANKED or DEFAULT.", "7.0.0",
     "O(1)", .syntax = "[STRICT | RANKED | DEFAULT]"},
    {"client|reply", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_reply_command,
     "Turns the replies to the connection on or off.", "3.2.0", "O(1)",
     .syntax = "(ON | OFF | SKIP)"},
    {"client|setinfo", 4, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_setinfo_command,
     "Notes the name or version of the client library.", "7.2.0", "O(1)",
     .syntax = "(LIB-NAME libname | LIB-VER libver)"},
    {"client|setname", 3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_setname_command,
     "Names the connection.", "2.6.9", "O(1)", .syntax = "connection-name"},
    {"client|tracking", -3, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, client_tracking_command,
     "Sends invalidations for the keys the connection reads.", "6.0.0",
     "O(1), with BCAST O(N) where N is the number of prefixes.",
     .syntax = "(ON | OFF) [REDIRECT client-id:int] [(PREFIX prefix) ...] [BCAST] [OPTIN] [OPTOUT] "
               "[NOLOOP]"},
    {"client|trackinginfo", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_trackinginfo_command, "Tells how the connection's reads are tracked.", "6.2.0", "O(1)",
     NULL},
    {"client|unblock", -3, ADMIN | LOADING, ROUTE_ALL_NODES, NO_KEY, GROUP_CONNECTION,
     client_unblock_command, "Releases a client that waits in a blocking command.", "5.0.0",
     O_N_CLIENTS, .syntax = "client-id:int [TIMEOUT | ERROR]", .merge = &merge_ok_or_sum},
    {"client|unpause", 2, ADMIN | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     client_unpause_command, "Ends a pause of the node's clients.", "6.2.0", O_N_CLIENTS, NULL},
    {0},
};

const struct command connection_rows[] = {
    {"asking", 1, FAST, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, asking_command,
     "Announces a command that follows an ASK redirection.", "3.0.0", "O(1)", NULL},
    {"auth", -2, FAST | LOADING | NO_AUTH, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, auth_command,
     "Logs the connection in as a user.", "1.0.0", "O(1)", .syntax = "[username] password"},
    {"client", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, NULL, "Commands about connections.",
     "2.4.0", O_SUBCOMMAND, client_subcommands},
    {"echo", 2, COMMAND_ECHOES | FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION,
     echo_command, "Returns its argument.", "1.0.0", "O(1)", .syntax = "message"},
    {"hello", -1, FAST | LOADING | NO_AUTH, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, hello_command,
     "Agrees on the version of the protocol and describes the node.", "6.0.0", "O(1)",
     .syntax = "[protover:int [AUTH username password] [SETNAME clientname]]"},
    {"ping", -1, COMMAND_ECHOES | FAST | LOADING | SUBSCRIBED, ROUTE_LOCAL, NO_KEY,
     GROUP_CONNECTION, ping_command, "Answers, to show that the node does.", "1.0.0", "O(1)",
     .syntax = "[message]"},
    {"quit", -1, FAST | LOADING | NO_AUTH | SUBSCRIBED | IN_MULTI, ROUTE_LOCAL, NO_KEY,
     GROUP_CONNECTION, quit_command, "Closes the connection.", "1.0.0", "O(1)", NULL},
    {"wait", 3, BLOCKING, ROUTE_LOCAL, NO_KEY, GROUP_GENERIC, wait_command,
     "Waits until replicas have acknowledged the writes before it, and returns how many have.",
     "3.0.0", "O(1)", .syntax = "numreplicas:int timeout:int"},
    {"readonly", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, readonly_command,
     "Allows the connection to read from replicas.", "3.0.0", "O(1)", NULL},
    {"readwrite", 1, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CLUSTER, readwrite_command,
     "Makes the connection read from primaries again.", "3.0.0", "O(1)", NULL},
    {"reset", 1, FAST | LOADING | NO_AUTH | SUBSCRIBED | IN_MULTI, ROUTE_LOCAL, NO_KEY,
     GROUP_CONNECTION, reset_command, "Puts the connection into the state of a new one.", "6.2.0",
     "O(1)", NULL},
    {"select", 2, FAST | LOADING, ROUTE_LOCAL, NO_KEY, GROUP_CONNECTION, select_command,
     "Selects the database of the connection.", "1.0.0", "O(1)", .syntax = "index:int"},

    {0},
};
