/* Handlers that reply from the command table alone, so that any family of rows may name them. */
#include "node/commands/call.h"
#include "node/commands/describe/help.h"
#include "node/commands/handlers.h"
#include "node/core/worker.h"
#include "node/resp/reply.h"

#include <assert.h>
#include <string.h>

/* The reason is the summary in the command's row, so that COMMAND DOCS gives the same. */
void refused_command(struct call *call)
{
    static const char prefix[] = "Refused: ";
    const struct command *command = call->command;
    assert(strncmp(command->summary, prefix, strlen(prefix)) == 0);
    reply_error(call->reply, "ERR '%s' is not supported: %s", command->name,
                command->summary + strlen(prefix));
}

void server_help_command(struct call *call)
{
    command_reply_help(call, worker_node(call->worker)->commands);
}
