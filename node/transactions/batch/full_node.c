#include "node/transactions/batch/full_node.h"

#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/core/scripts/script_state.h"
#include "node/core/tenancy.h"
#include "node/memory/memory.h"
#include "node/resp/number.h"
#include "node/transactions/batch/batch.h"

/* NULL: the request is invalid, and gets another error. */
static const struct command *find(const struct worker *thread, const struct bytes *argv,
                                  size_t argc)
{
    const struct command *command = command_find(thread->node->commands, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    return command != NULL && command_arity_ok(command, argc) ? command : NULL;
}

static bool needs_memory(struct worker *thread, const struct command *command,
                         const struct bytes *argv)
{
    return (command->flags & COMMAND_SCRIPT) != 0
               ? thread->node->scripts->needs_memory(thread, command, argv[1])
               : (command->flags & COMMAND_DENYOOM) != 0;
}

/* Goes through those commands of a request that need memory. */
struct walk {
    struct worker *thread;
    const struct command *single; /* the request, if it is no batch and is still to come */
    bool is_batch;
    struct batch_reader reader;
    /* The present command. */
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    unsigned database;
};

static struct walk begin_walk(struct worker *thread, unsigned database, const struct bytes *argv,
                              size_t argc)
{
    struct walk walk = {.thread = thread, .argv = argv, .argc = argc, .database = database};
    const struct command *command = find(thread, argv, argc);
    if (command != NULL && command->handler == torc_batch_command) {
        struct bytes key;
        struct key_state state;
        walk.is_batch = true;
        batch_reader_init(&walk.reader, argv, argc);
        while (batch_next_watch(&walk.reader, &key, &state)) {
        }
    } else if (command != NULL &&
               (command->flags & (COMMAND_DENYOOM | COMMAND_SCRIPT)) == COMMAND_DENYOOM) {
        walk.single = command;
    }
    return walk;
}

/* False at the end. */
static bool walk_on(struct walk *walk)
{
    if (!walk->is_batch) {
        walk->command = walk->single;
        walk->single = NULL;
        return walk->command != NULL;
    }
    while (batch_next(&walk->reader, &walk->argv, &walk->argc)) {
        uint64_t selected = 0;
        walk->command = find(walk->thread, walk->argv, walk->argc);
        if (walk->command == NULL) {
            continue;
        }
        if (needs_memory(walk->thread, walk->command, walk->argv)) {
            return true;
        }
        if (walk->command->handler == select_command && parse_uint64(walk->argv[1], &selected) &&
            selected < DATABASES_MAX) {
            walk->database = (unsigned)selected;
        }
    }
    return false;
}

bool full_node_refuses(struct worker *thread, enum admission admission, unsigned database,
                       const struct bytes *argv, size_t argc)
{
    struct walk walk = begin_walk(thread, database, argv, argc);
    while (walk_on(&walk)) {
        if (memory_refuses(thread, admission, walk.database, walk.command, walk.argv, walk.argc)) {
            return true;
        }
    }
    return false;
}

const char *full_tenant_refusal(struct worker *thread, unsigned database, const struct bytes *argv,
                                size_t argc)
{
    if (!tenancy_is_tight(thread)) {
        return NULL;
    }
    struct walk walk = begin_walk(thread, database, argv, argc);
    const char *error = NULL;
    while (error == NULL && walk_on(&walk)) {
        error = tenancy_refusal(thread, walk.database, walk.command, walk.argv, walk.argc);
    }
    return error;
}
