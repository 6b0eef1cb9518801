/* Lets a call on a helper thread use the memory of its request, so that a large value needs fewer
 * copies: see struct large_value. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_CALL_LENDING_H
#define TORC_NODE_REQUESTS_EXECUTE_CALL_LENDING_H

#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/worker.h"

/* On a helper, all arguments lie in one request buffer, which lasts until the effects are sent. */
static inline void lend_request(struct call *call, struct large_value *large)
{
    const char *first = call->argv->data;
    const struct bytes last = call->argv[call->argc - 1];
    large->request = (struct bytes){first, (size_t)(last.data - first) + last.size};
    call->large = large;
    call->may_consume = (call->command->flags & COMMAND_BATCH) == 0; /* a batch may be restarted */
}

/* A step is never repeated, so its request may be consumed. But a step that its coordinator
 * executes has no request of its own: its arguments lie in the client's request. */
static inline void lend_step(const struct worker *helper, struct call *call,
                             struct large_value *large)
{
    lend_request(call, large);
    call->may_consume = helper->transactions.lent.size == 0;
    if (!call->may_consume) {
        large->request = helper->transactions.lent;
    }
}

#endif
