/* Commands about what Redis has and Torc does not: loadable modules, and replicas of whole
 * servers. A question gets its true answer. A request that cannot be met is refused with the
 * reason, so that no backup script believes that it has succeeded. */
#include "node/commands/call.h"
#include "node/commands/describe/modules.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/core/sessions/session.h"
#include "node/sentinel/replica_port.h"
#include "node/sentinel/sentinel_commands.h"

void role_command(struct call *call)
{
    call->session->is_sentinel ? sentinel_reply_role(call) : replica_port_reply_role(call);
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
    modules_reply(call->reply);
}
