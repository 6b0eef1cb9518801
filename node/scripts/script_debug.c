#include "node/scripts/script_debug.h"

#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/sessions/session.h"
#include "node/scripts/handlers.h"

void script_debug_command(struct call *call)
{
    if (call_argument_is(call, 2, "no")) {
        call->session->wants_debugger = false;
        reply_ok(call->reply);
        return;
    }
    if (call_argument_is(call, 2, "yes") || call_argument_is(call, 2, "sync")) {
        call->session->wants_debugger = true;
    }
    refused_command(call);
}

const char *script_debug_take_refusal(struct session *session)
{
    if (!session->wants_debugger) {
        return NULL;
    }
    session->wants_debugger = false;
    return "ERR the script was not executed: it follows SCRIPT DEBUG, and Torc has no debugger";
}
