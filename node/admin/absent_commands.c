/* Commands about what Redis has and Torc does not: files of keys, modules, and replicas of whole
 * servers. A question gets its true answer. A request that cannot be met is refused with the
 * reason, so that no backup script believes that it has succeeded. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/requests/late_commands.h"
#include "node/sentinel/sentinel_commands.h"

#include <assert.h>

/* The reason is the summary in the command's row, so that COMMAND DOCS gives the same. */
void refused_command(struct call *call)
{
    static const char prefix[] = "Refused: ";
    const struct command *command = call->command;
    assert(strncmp(command->summary, prefix, strlen(prefix)) == 0);
    reply_error(call->reply, "ERR '%s' is not supported: %s", command->name,
                command->summary + strlen(prefix));
}

/* As in a Redis that has never saved, and as in INFO persistence: the time of the start. */
void lastsave_command(struct call *call)
{
    reply_integer(call->reply, (int64_t)(worker_node(call->worker)->started_ms / 1000));
}

void waitaof_command(struct call *call)
{
    int64_t local = 0;
    int64_t replicas = 0;
    int64_t timeout_ms = 0;
    if (!call_argument_int64(call, 1, &local) || !call_argument_int64(call, 2, &replicas) ||
        !call_argument_int64(call, 3, &timeout_ms)) {
        return;
    }
    if (timeout_ms < 0) {
        reply_error(call->reply, "ERR timeout is negative");
    } else if (local < 0 || replicas < 0) {
        reply_error(call->reply, "ERR value is out of range, must be positive");
    } else if (local > 0 || (replicas > 0 && !call_is_nested(call))) {
        reply_error(call->reply,
                    "ERR WAITAOF cannot be used when %s is set but appendonly is disabled.",
                    local > 0 ? "numlocal" : "numreplicas");
    } else {
        reply_array(call->reply, 2);
        reply_integer(call->reply, 0);
        reply_integer(call->reply, 0);
    }
}

/* As in INFO replication: every node accepts writes, and none is a replica of a whole node. */
void role_command(struct call *call)
{
    if (call->session->is_sentinel) {
        sentinel_reply_role(call);
        return;
    }
    reply_array(call->reply, 3);
    reply_bulk_text(call->reply, "master");
    reply_integer(call->reply, (int64_t)NODE_STAT(worker_node(call->worker), effects_sent));
    reply_array(call->reply, 0);
}

void replicaof_command(struct call *call)
{
    if (call_argument_is(call, 1, "no") && call_argument_is(call, 2, "one")) {
        reply_ok(call->reply);
    } else {
        refused_command(call);
    }
}

void module_list_command(struct call *call)
{
    reply_array(call->reply, 0);
}

void script_debug_command(struct call *call)
{
    if (call_argument_is(call, 2, "no")) {
        reply_ok(call->reply);
    } else {
        refused_command(call);
    }
}
