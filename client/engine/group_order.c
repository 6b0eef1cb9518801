#include "client/engine/group_order.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"

#include <string.h>

static bool has_fence(const struct group_order *order)
{
    return order->awaited_count > 0 || order->waiting.count > 0;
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

static void forget_old_fence(struct group_order *order)
{
    if (!has_fence(order)) {
        memset(order->fenced, 0, sizeof(order->fenced));
    }
}

static void await_call(struct group_order *order, struct call *call)
{
    if (!call->is_awaited) {
        call->is_awaited = true;
        order->awaited_count++;
    }
}

void group_order_fence(struct torc *handle)
{
    struct group_order *order = &handle->group_order;
    forget_old_fence(order);
    for (struct call *call = handle->live; call != NULL; call = call->live_next) {
        if (!call_is_ordered(call) || call->place == CALL_UNROUTED) {
            continue;
        }
        struct request_route now;
        if (dispatch_route(handle, call, &now) != TORC_OK) {
            now.slot = REQUEST_NO_SLOT;
        }
        if (now.slot == call->route.slot && !call->is_awaited) {
            continue;
        }
        fence_slot(order, now.slot);
        if (call->place != CALL_BEHIND_MOVE) {
            await_call(order, call);
        }
    }
}

/* Fences the call's slot if its thread has an earlier load of a script pending. */
static void fence_behind_load(struct torc *handle, const struct call *call)
{
    struct group_order *order = &handle->group_order;
    struct call *load = handle->live;
    while (load != call && !(load->counts_as_load && load->origin == call->origin)) {
        load = load->live_next;
    }
    if (load == call) {
        return;
    }
    forget_old_fence(order);
    fence_slot(order, call->route.slot);
    /* A stream of loads must not hold earlier calls back. Each release checks again. */
    if (!has_fence(order)) {
        await_call(order, load);
    }
}

bool group_order_defer(struct torc *handle, struct call *call)
{
    struct group_order *order = &handle->group_order;
    const uint16_t slot = call->route.slot;
    if (TORC_UNLIKELY(call->route.loads_script) && !call->counts_as_load) {
        call->counts_as_load = true;
        order->load_count++;
    }
    /* Scripts need the client port, and so do transactions, which may have scripts. */
    if (TORC_UNLIKELY(order->load_count > 0) && call->route.needs_client_port &&
        call_is_ordered(call)) {
        fence_behind_load(handle, call);
    }
    /* A call that read_order has admitted has passed this check before. Other calls may be waiting
     * for it, so it must not wait for them. */
    if (TORC_LIKELY(!has_fence(order)) || !call_is_ordered(call) || call->admitted ||
        call->is_awaited || (order->fenced[slot / 8] & 1U << slot % 8) == 0) {
        return false;
    }
    call->place = CALL_BEHIND_MOVE;
    call_list_append(&order->waiting, call);
    return true;
}

void group_order_completed(struct torc *handle, struct call *call)
{
    struct group_order *order = &handle->group_order;
    order->load_count -= call->counts_as_load;
    call->counts_as_load = false;
    if (call->is_awaited && --order->awaited_count == 0) {
        engine_schedule(handle, clock_now_ms()); /* this thread may not be the one that polls */
    }
}

void group_order_release(struct torc *handle)
{
    struct group_order *order = &handle->group_order;
    if (order->waiting.count == 0 || order->awaited_count > 0 || handle->closing) {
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
