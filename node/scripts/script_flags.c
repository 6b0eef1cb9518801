#include "node/scripts/script_flags.h"

#include "node/core/worker.h"
#include "node/scripts/handlers.h"
#include "node/scripts/script_cache.h"
#include "node/scripts/script_worker.h"

static unsigned flags_of_named(struct worker *worker, struct bytes sha)
{
    struct known_script *script = script_worker_find(worker, sha);
    if (script == NULL) {
        return 0;
    }
    const unsigned flags = script_flags_of_text(script->text);
    script_cache_release(script);
    return flags;
}

static unsigned flags_of_function(struct worker *worker, struct bytes name)
{
    const struct library_set *set =
        worker_is_current(worker) ? script_worker_libraries(worker) : NULL;
    const struct known_function *function = set == NULL ? NULL : library_set_function(set, name);
    return function == NULL ? 0 : function->flags | SCRIPT_HAS_SHEBANG;
}

/* 0 if the script is unknown, or if the command is an _RO form. */
static unsigned flags_of(struct worker *worker, const struct command *command, struct bytes script)
{
    return command->handler == eval_command      ? script_flags_of_text(script)
           : command->handler == evalsha_command ? flags_of_named(worker, script)
           : command->handler == fcall_command   ? flags_of_function(worker, script)
                                                 : 0;
}

const struct command *script_read_only_form(struct worker *worker, const struct command *command,
                                            struct bytes script)
{
    const char *form = command->handler == eval_command      ? "eval_ro"
                       : command->handler == evalsha_command ? "evalsha_ro"
                                                             : "fcall_ro";
    return (flags_of(worker, command, script) & SCRIPT_NO_WRITES) != 0
               ? command_find(worker->node->commands, bytes_of(form))
               : command;
}

unsigned script_flags_as_command(unsigned flags)
{
    if ((flags & (SCRIPT_HAS_SHEBANG | SCRIPT_NO_WRITES)) != SCRIPT_HAS_SHEBANG) {
        return 0;
    }
    return (flags & SCRIPT_ALLOW_OOM) != 0 ? COMMAND_WRITE : COMMAND_WRITE | COMMAND_DENYOOM;
}

unsigned script_command_flags(struct worker *worker, const struct command *command,
                              struct bytes script)
{
    return script_flags_as_command(flags_of(worker, command, script));
}
