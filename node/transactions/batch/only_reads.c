#include "node/transactions/batch/only_reads.h"

#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/transactions/batch/batch.h"

#define WRAPPED_AT 2 /* in a step, the index of the command; in a script, of its read-only flag */

/* NULL if the request is invalid. */
static const struct command *find(const struct command_table *table, const struct bytes *argv,
                                  size_t argc)
{
    const struct command *command = command_find(table, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    return command != NULL && command_arity_ok(command, argc) ? command : NULL;
}

/* torc.eval.local and torc.fcall.local, whose handlers are in a higher layer. */
static bool is_script_without_keys(const struct command *command)
{
    return command->group == GROUP_SCRIPTING && command->route == ROUTE_LOCAL &&
           (command->flags & COMMAND_INTERNAL) != 0 && (command->flags & COMMAND_LONG) != 0;
}

/* True if the batch is valid, and each of its commands passes the test. */
static bool each_in_batch(const struct command_table *table, const struct bytes *argv, size_t argc,
                          bool (*passes)(const struct command *command))
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    batch_reader_init(&reader, argv, argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    while (batch_next(&reader, &argv, &argc)) {
        const struct command *command = find(table, argv, argc);
        if (command == NULL || !passes(command)) {
            return false;
        }
    }
    return !reader.failed;
}

/* torc.batch.read may also publish, or load a script. */
static bool changes_nothing(const struct command *command)
{
    return (command->flags & (COMMAND_WRITE | COMMAND_SPREADS)) == 0 &&
           (command->flags & (COMMAND_READONLY | COMMAND_FAST)) != 0; /* FAST: PING, SELECT */
}

bool arguments_only_read(const struct command_table *table, const struct bytes *argv, size_t argc)
{
    const struct command *command = find(table, argv, argc);
    if (command != NULL && (command->handler == torc_transaction_run_command ||
                            command->handler == torc_transaction_visit_command)) {
        argv += WRAPPED_AT;
        argc -= WRAPPED_AT;
        command = find(table, argv, argc);
    }
    if (command == NULL) {
        return false;
    }
    if (is_script_without_keys(command)) {
        return bytes_equal(argv[WRAPPED_AT], BYTES_LITERAL("1"));
    }
    return (command->flags & COMMAND_READONLY) != 0 &&
           (command->handler != torc_batch_command ||
            each_in_batch(table, argv, argc, changes_nothing));
}

static bool reads_named_keys(const struct command *command)
{
    const unsigned other_keys = COMMAND_ANY_KEY | COMMAND_BATCH | COMMAND_KEY_PATTERNS;
    if (command == NULL || (command->flags & other_keys) != 0) {
        return false;
    }
    return (command->flags & (command->first_key > 0 ? COMMAND_READONLY : COMMAND_FAST)) != 0;
}

bool arguments_read_named_keys(const struct command_table *table, const struct bytes *argv,
                               size_t argc)
{
    const struct command *command = find(table, argv, argc);
    if (command == NULL || command->handler != torc_batch_command) {
        return reads_named_keys(command);
    }
    return each_in_batch(table, argv, argc, reads_named_keys);
}
