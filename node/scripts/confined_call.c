#include "node/scripts/confined_call.h"

#include "node/core/worker.h"
#include "node/scripts/confinement.h"
#include "node/scripts/handlers.h"
#include "node/scripts/script_cache.h"
#include "node/scripts/script_worker.h"
#include "node/scripts/scripts.h"

/* False if this node does not know the script. */
static bool named_script_is_confined(struct worker *worker, struct bytes sha, bool *is_confined)
{
    struct known_script *script = script_worker_find(worker, sha);
    if (script == NULL) {
        return false;
    }
    /* Two workers may analyse it at the same time. They get the same answer. */
    enum script_reach reach = atomic_load_explicit(&script->original->reach, memory_order_relaxed);
    if (reach == SCRIPT_NOT_ANALYSED) {
        reach = confinement_of_script(worker->node->commands, script->text) ? SCRIPT_CONFINED
                                                                            : SCRIPT_UNCONFINED;
        atomic_store_explicit(&script->original->reach, reach, memory_order_relaxed);
    }
    script_cache_release(script);
    *is_confined = reach == SCRIPT_CONFINED;
    return true;
}

static bool text_is_confined(struct worker *worker, struct bytes text)
{
    if (text.size > CONFINED_TEXT_SIZE_MAX) {
        return false;
    }
    /* Looking the text up in the engine is much faster than computing its SHA-1. */
    const struct script *compiled =
        worker->scripts->own == NULL ? NULL : engine_find(worker->scripts->own->engine, text);
    bool is_confined;
    if (compiled != NULL &&
        named_script_is_confined(worker, (struct bytes){compiled->name, SHA1_TEXT_SIZE},
                                 &is_confined)) {
        return is_confined;
    }
    return confinement_of_script(worker->node->commands, text);
}

static bool function_is_confined(struct worker *worker, struct bytes name)
{
    /* A node that is behind may have an older text than the one that will run. */
    const struct library_set *set =
        worker_is_current(worker) ? script_worker_libraries(worker) : NULL;
    const struct known_function *function = set == NULL ? NULL : library_set_function(set, name);
    if (function == NULL) {
        return false;
    }
    struct known_library *library = &set->libraries[function->library];
    if (library->reach == SCRIPT_NOT_ANALYSED) {
        library->reach = confinement_of_library(worker->node->commands, library->text)
                             ? SCRIPT_CONFINED
                             : SCRIPT_UNCONFINED;
    }
    return library->reach == SCRIPT_CONFINED;
}

bool script_is_confined(struct worker *worker, const struct command *command,
                        const struct bytes *argv, size_t argc)
{
    bool is_confined = false;
    if (argc < 2) {
        return false;
    }
    if (command->handler == evalsha_command || command->handler == evalsha_ro_command) {
        return named_script_is_confined(worker, argv[1], &is_confined) && is_confined;
    }
    if (command->handler == eval_command || command->handler == eval_ro_command) {
        return text_is_confined(worker, argv[1]);
    }
    return (command->handler == fcall_command || command->handler == fcall_ro_command) &&
           function_is_confined(worker, argv[1]);
}
