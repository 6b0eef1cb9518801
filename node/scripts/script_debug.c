#include "node/scripts/script_debug.h"

#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/sessions/session.h"
#include "node/scripts/handlers.h"

/* Only a valid NO lets the next script run. A tool that sends any other form, also one that Torc
 * does not know, expects a debugger. */
void script_debug_command(struct call *call)
{
    const bool is_for_lua =
        call->argc == 3 || (call->argc == 4 && call_argument_is(call, 3, "lua"));
    call->session->wants_debugger = !(is_for_lua && call_argument_is(call, 2, "no"));
    if (call->session->wants_debugger) {
        refused_command(call);
    } else {
        reply_ok(call->reply);
    }
}

const char *script_debug_take_refusal(struct session *session)
{
    if (!session->wants_debugger) {
        return NULL;
    }
    session->wants_debugger = false;
    return "ERR the script was not executed: it follows SCRIPT DEBUG, and Torc has no debugger";
}
