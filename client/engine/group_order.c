#include "client/engine/group_order.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"

#include <string.h>

static bool has_fence(const struct group_order *order)
{
    return order->moved_count > 0 || order->waiting.count > 0;
}

/* REQUEST_NO_SLOT: the keys may be anywhere. */
static void fence_slot(struct group_order *order, uint16_t slot)
{
    if (slot == REQUEST_NO_SLOT) {
        memset(order->fenced, UINT8_MAX, sizeof(order->fenced));
    } else {
        order->fenced[slot / 8] |= (uint8_t)(1U << slot % 8);
    }
}

void group_order_fence(struct torc *handle)
{
    struct group_order *order = &handle->group_order;
    if (!has_fence(order)) {
        memset(order->fenced, 0, sizeof(order->fenced));
    }
    for (struct call *call = handle->live; call != NULL; call = call->live_next) {
        if (!call_is_ordered(call) || call->place == CALL_UNROUTED) {
            continue;
        }
        struct request_route now;
        if (dispatch_route(handle, call, &now) != TORC_OK) {
            now.slot = REQUEST_NO_SLOT;
        }
        if (now.slot == call->route.slot && !call->keys_moved) {
            continue;
        }
        fence_slot(order, now.slot);
        if (call->place != CALL_BEHIND_MOVE && !call->keys_moved) {
            call->keys_moved = true;
            order->moved_count++;
        }
    }
}

bool group_order_defer(struct torc *handle, struct call *call)
{
    struct group_order *order = &handle->group_order;
    const uint16_t slot = call->route.slot;
    /* A call that read_order has admitted has passed this check before. Other calls may be waiting
     * for it, so it must not wait for them. */
    if (TORC_LIKELY(!has_fence(order)) || !call_is_ordered(call) || call->admitted ||
        call->keys_moved || (order->fenced[slot / 8] & 1U << slot % 8) == 0) {
        return false;
    }
    call->place = CALL_BEHIND_MOVE;
    call_list_append(&order->waiting, call);
    return true;
}

void group_order_completed(struct torc *handle, const struct call *call)
{
    struct group_order *order = &handle->group_order;
    if (call->keys_moved && --order->moved_count == 0) {
        engine_schedule(handle, clock_now_ms()); /* this thread may not be the one that polls */
    }
}

void group_order_release(struct torc *handle)
{
    struct group_order *order = &handle->group_order;
    if (order->waiting.count == 0 || order->moved_count > 0 || handle->closing) {
        return;
    }
    struct call_list calls = order->waiting;
    order->waiting = (struct call_list){0};
    for (struct call *call; (call = call_list_take(&calls)) != NULL;) {
        call->place = CALL_NOWHERE;
        call->routed = false; /* the groups may have changed again */
        dispatch_in_order(handle, call);
    }
}
