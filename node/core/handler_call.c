#include "node/core/handler_call.h"

#include "node/store/keys/databases.h"

void handler_call(struct call *call, enum run_mode mode)
{
    struct worker *thread = call->worker;
    if (TORC_UNLIKELY(thread == NULL)) {
        call_with_events(call); /* a unit test, without a node */
        return;
    }
    const struct command *outer = activity_enter(&thread->activity, call->command, NULL);
    if (may_have_tenants(thread, call)) {
        call_with_tenants(call, mode, keyspace_number(call->keys), call_with_memory);
    } else {
        call_with_memory(call);
    }
    activity_leave(&thread->activity, outer);
}
