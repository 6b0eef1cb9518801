#include "node/transactions/batch/batch_checks.h"

#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/core/scripts/script_state.h"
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

static unsigned flags_of(struct worker *thread, const struct invocation *inner)
{
    return (inner->command->flags & COMMAND_SCRIPT) != 0
               ? thread->node->scripts->command_flags(thread, inner->command, inner->argv[1])
               : inner->command->flags;
}

static enum write_refusal check_each(struct worker *thread, const struct write_limits *limits,
                                     const struct invocation *batch)
{
    struct batch_reader reader;
    struct bytes key;
    struct key_state state;
    batch_reader_init(&reader, batch->argv, batch->argc);
    while (batch_next_watch(&reader, &key, &state)) {
    }
    struct invocation inner = {.database = batch->database};
    enum write_refusal refusal = WRITE_ALLOWED;
    while (refusal == WRITE_ALLOWED && batch_next(&reader, &inner.argv, &inner.argc)) {
        uint64_t selected = 0;
        inner.command = find(thread, inner.argv, inner.argc);
        if (inner.command == NULL) {
            continue;
        }
        if (inner.command->handler == select_command && parse_uint64(inner.argv[1], &selected) &&
            selected < DATABASES_MAX) {
            inner.database = (uint16_t)selected;
        }
        refusal = write_check(thread, limits, &inner, flags_of(thread, &inner));
    }
    return refusal;
}

enum write_refusal batch_check_writes(struct worker *thread, const struct write_limits *limits,
                                      uint16_t database, const struct bytes *argv, size_t argc)
{
    if (!write_limits_may_refuse(thread, limits)) {
        return WRITE_ALLOWED;
    }
    const struct invocation request = {find(thread, argv, argc), argv, argc, database};
    if (request.command == NULL ||
        (request.command->flags & (COMMAND_WRITE | COMMAND_SCRIPT)) != COMMAND_WRITE) {
        return WRITE_ALLOWED;
    }
    return request.command->handler == torc_batch_command
               ? check_each(thread, limits, &request)
               : write_check(thread, limits, &request, request.command->flags);
}
