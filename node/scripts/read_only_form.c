#include "node/scripts/read_only_form.h"

#include "node/commands/handlers.h"
#include "node/core/script_cache.h"
#include "node/core/worker.h"
#include "node/scripts/script_worker.h"

static unsigned flags_of_named(struct node *node, struct bytes sha)
{
    struct known_script *script = script_cache_find(node->scripts, sha);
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
    return function == NULL ? 0 : function->flags;
}

const struct command *script_read_only_form(struct worker *worker, const struct command *command,
                                            struct bytes script)
{
    const char *form = NULL;
    unsigned flags = 0;
    if (command->handler == eval_command) {
        form = "eval_ro";
        flags = script_flags_of_text(script);
    } else if (command->handler == evalsha_command) {
        form = "evalsha_ro";
        flags = flags_of_named(worker->node, script);
    } else if (command->handler == fcall_command) {
        form = "fcall_ro";
        flags = flags_of_function(worker, script);
    }
    return (flags & SCRIPT_NO_WRITES) != 0 ? command_find(worker->node->commands, bytes_of(form))
                                           : command;
}
