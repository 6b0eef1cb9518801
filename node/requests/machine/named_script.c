#include "node/requests/machine/named_script.h"

#include "node/core/scripts/script_state.h"
#include "node/os/clock.h"
#include "node/resp/reply.h"

#define WRAPPED_AT 2 /* the index of the command in a torc.all.* request */

/* The index of the argument that names a script; 0 = there is none. */
static size_t index_of_name(const struct worker *worker, const struct command *command,
                            const struct bytes *argv, size_t argc)
{
    const size_t at = (command->flags & COMMAND_TOGETHER) != 0 ? WRAPPED_AT : 0;
    if (at + 1 >= argc) {
        return 0;
    }
    const struct command *row = at == 0 ? command : command_find(worker->node->commands, argv[at]);
    const bool is_named =
        row != NULL && (row->flags & COMMAND_INTERNAL) != 0 && row->state == STATE_SCRIPTS;
    return is_named ? at + 1 : 0;
}

bool named_script_find(struct worker *worker, const struct execution *execution,
                       struct known_script **script)
{
    const size_t at = index_of_name(worker, execution->command, execution->argv, execution->argc);
    *script = at == 0 ? NULL : worker->node->scripts->retain(worker, execution->argv[at]);
    return at == 0 || *script != NULL;
}

void named_script_give(struct request *request, const struct execution *execution)
{
    struct known_script *script;
    if (named_script_retain(request->worker, execution, &script) && script != NULL) {
        request_edit_rare(request)->named_script = script;
    }
}

bool named_script_add_text(struct request *request)
{
    struct known_script *script = request_rare(request)->named_script;
    if (script == NULL ||
        !request->worker->node->scripts->may_send_text(script, clock_monotonic_ms())) {
        return false;
    }
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    const size_t at = index_of_name(request->worker, request->command, argv, argc);
    struct buf text = {0};
    struct reply_writer writer = {.out = &text, .protocol = 2};
    reply_array(&writer, argc);
    for (size_t i = 0; i < argc; i++) {
        if (i == at) {
            request->worker->node->scripts->write_with_text(script, &writer);
        } else {
            reply_bulk(&writer, argv[i]);
        }
    }
    buf_deinit(&request->text);
    request->text = text;
    return true;
}
