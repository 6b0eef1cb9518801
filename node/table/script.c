/* Rows of the command table: scripts. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

static const struct command function_subcommands[] = {
    {"function|delete", 3, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_delete_command,
     "Deletes a library and its functions.", "7.0.0", O_LIBRARIES, NULL},
    {"function|dump", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_dump_command,
     "Returns all libraries as FUNCTION RESTORE takes them.", "7.0.0", O_LIBRARIES, NULL},
    {"function|flush", -2, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_flush_command,
     "Deletes all libraries.", "7.0.0", O_LIBRARIES, NULL},
    {"function|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_help_command,
     "Lists the subcommands.", "7.0.0", "O(1)", NULL},
    {"function|kill", 2, 0, ROUTE_ALL_ANY, NO_KEY, GROUP_SCRIPTING, function_kill_command,
     "Ends the functions that take long and have written nothing.", "7.0.0", "O(1)", NULL},
    {"function|list", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_list_command,
     "Describes the libraries.", "7.0.0", O_LIBRARIES, NULL},
    {"function|load", -3, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_load_command,
     "Adds a library of functions to the cluster.", "7.0.0", O_LIBRARIES, NULL},
    {"function|restore", -3, SPREADS, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING,
     function_restore_command, "Adds the libraries that FUNCTION DUMP has returned.", "7.0.0",
     O_LIBRARIES, NULL},
    {"function|stats", 2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, function_stats_command,
     "Tells which function takes long, and counts the libraries.", "7.0.0", "O(1)", NULL},
    {0},
};

static const struct command script_subcommands[] = {
    {"script|debug", 3, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, script_debug_command,
     "Refused: Torc has no debugger for scripts.", "3.2.0", "O(1)", NULL},
    {"script|exists", -3, 0, ROUTE_ALL_MAX, NO_KEY, GROUP_SCRIPTING, script_exists_command,
     "Tells which scripts are known.", "2.6.0", "O(N) where N is the number of scripts asked for.",
     NULL},
    {"script|flush", -2, 0, ROUTE_ALL_ANY, NO_KEY, GROUP_SCRIPTING, script_flush_command,
     "Forgets all scripts.", "2.6.0", "O(N) where N is the number of scripts.", NULL},
    {"script|help", 2, LOADING, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, script_help_command,
     "Lists the subcommands.", "5.0.0", "O(1)", NULL},
    {"script|kill", 2, 0, ROUTE_ALL_ANY, NO_KEY, GROUP_SCRIPTING, script_kill_command,
     "Ends the scripts that take long and have written nothing.", "2.6.0", "O(1)", NULL},
    {"script|load", 3, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, script_load_command,
     "Makes a script known to EVALSHA.", "2.6.0", "O(N) where N is the size of the script.", NULL},
    {"script|show", 3, 0, ROUTE_ALL_FIRST, NO_KEY, GROUP_SCRIPTING, script_show_command,
     "Returns the text of a script.", "8.0.0", "O(1)", NULL},
    {0},
};

const struct command script_rows[] = {
    {"eval", -3, SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING, eval_command,
     "Executes a Lua script.", "2.6.0", O_SCRIPT, NULL},
    {"eval_ro", -3, READ | SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING,
     eval_ro_command, "Executes a Lua script that only reads.", "7.0.0", O_SCRIPT, NULL},
    {"evalsha", -3, SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING, evalsha_command,
     "Executes a Lua script by its SHA-1.", "2.6.0", O_SCRIPT, NULL},
    {"evalsha_ro", -3, READ | SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING,
     evalsha_ro_command, "Executes a Lua script that only reads by its SHA-1.", "7.0.0", O_SCRIPT,
     NULL},
    {"fcall", -3, SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING, fcall_command,
     "Calls a function of a library.", "7.0.0", O_SCRIPT, NULL},
    {"fcall_ro", -3, READ | SCRIPT, ROUTE_LOCAL, COUNTED_BEHIND_SCRIPT, GROUP_SCRIPTING,
     fcall_ro_command, "Calls a function of a library that only reads.", "7.0.0", O_SCRIPT, NULL},
    {"function", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, NULL,
     "Commands about libraries of functions.", "7.0.0", O_SUBCOMMAND, function_subcommands},
    {"script", -2, 0, ROUTE_LOCAL, NO_KEY, GROUP_SCRIPTING, NULL, "Commands about Lua scripts.",
     "2.6.0", O_SUBCOMMAND, script_subcommands},

    {0},
};
