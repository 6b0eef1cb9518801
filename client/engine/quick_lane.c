#include "client/engine/quick_lane.h"

#include "base/connection_terms.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/handle.h"
#include "client/rules/reply.h"
#include "client/rules/reply_action.h"

#include <assert.h>

/* With seed_only, the one node would refuse all reads that it has to forward. */
bool quick_lane_exists(const struct torc *handle)
{
    const struct topology *topology = handle->routing.topology;
    return topology != NULL && topology->kind == TOPOLOGY_TORC && handle->table.once &&
           !handle->options.seed_only;
}

/* A thread that is alone on its handle, and waits for each of its calls, holds up nobody. But once
 * it has stopped waiting for one, that call holds up its next ones. */
static bool has_concurrent_calls(const struct torc *handle)
{
    return handle->is_shared || handle->has_left_call || handle->callbacks.awaited > 0 ||
           handle->callbacks.long_lived > 0;
}

bool quick_lane_suits(const struct torc *handle, const struct call *call)
{
    return call->route.is_plain_read && call->route.slot != REQUEST_NO_SLOT &&
           !call->shuns_quick_lane && (has_concurrent_calls(handle) || call->near_cacheable) &&
           quick_lane_exists(handle);
}

bool quick_lane_is_paused(const struct torc *handle, const struct node *node,
                          const struct call *call)
{
    return TORC_UNLIKELY(node->quick_due_ms != 0) && clock_now_ms() < node->quick_due_ms &&
           read_order_find_earlier(handle, call) == NULL;
}

bool quick_lane_rejects(const struct call *call, const redisReply *reply)
{
    assert(call->is_quick);
    if (TORC_LIKELY(reply->type != REDIS_REPLY_ERROR)) {
        return call->is_void;
    }
    struct reply_action action;
    reply_action_read(&action, reply, "");
    return call->is_void || action.kind != REPLY_RETURN || reply_is_error(reply, WOULD_WAIT_ERROR);
}

void quick_lane_leave(struct torc *handle, struct call *call)
{
    assert(call->is_quick);
    call->connection = NULL;
    read_order_leave_quick_lane(handle, call);
    if (!slot_order_defer(handle, call)) {
        dispatch(handle, call);
    }
}
