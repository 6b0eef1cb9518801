/* The handlers of the commands of scripts and functions, named as in commands/handlers.h. */
#ifndef TORC_NODE_SCRIPTS_HANDLERS_H
#define TORC_NODE_SCRIPTS_HANDLERS_H

#include "node/commands/handlers.h"

#define SCRIPT_HANDLERS(X)                                                                         \
    X(eval)                                                                                        \
    X(eval_ro)                                                                                     \
    X(evalsha)                                                                                     \
    X(evalsha_ro)                                                                                  \
    X(fcall)                                                                                       \
    X(fcall_ro)                                                                                    \
    X(function_delete)                                                                             \
    X(function_dump)                                                                               \
    X(function_flush)                                                                              \
    X(function_kill)                                                                               \
    X(function_list)                                                                               \
    X(function_load)                                                                               \
    X(function_restore)                                                                            \
    X(function_stats)                                                                              \
    X(script_debug)                                                                                \
    X(script_exists)                                                                               \
    X(script_flush)                                                                                \
    X(script_kill)                                                                                 \
    X(script_load)                                                                                 \
    X(script_show)                                                                                 \
    X(torc_eval)                                                                                   \
    X(torc_eval_local)                                                                             \
    X(torc_fcall_local)                                                                            \
    X(torc_running)                                                                                \
    X(torc_script_add)                                                                             \
    X(torc_script_find)

SCRIPT_HANDLERS(COMMAND_HANDLER_DECLARE)

#endif
