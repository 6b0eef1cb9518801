#include "client/engine/read_order.h"

#include "base/error.h"
#include "base/list.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"

#include <assert.h>
#include <stdlib.h>

/* What a token may stand for besides a key. They differ in bits that no slot has. */
#define ANY_KEY (UINT64_C(1) << 16)
#define SEVERAL_KEYS (UINT64_C(2) << 16)

struct gate {
    struct gate *next, *previous; /* in its bucket */
    struct gate *due_next, *due_previous;
    uint64_t token;
    struct call_list calls; /* CALL_BEHIND_READ */
    bool is_due;
};

/* Names something in the call's slot, for its origin. If two are equal by chance, a write waits
 * longer than it has to. */
static uint64_t token_of(const struct call *call, uint64_t what)
{
    const uint64_t spread = UINT64_C(0x9e3779b97f4a7c15); /* 2^64 / the golden ratio */
    return ((uint64_t)(uintptr_t)call->origin * spread + (what ^ call->route.slot)) * spread;
}

static size_t bucket_of(uint64_t token)
{
    return (size_t)(token / (UINT64_MAX / READ_ORDER_BUCKETS + 1));
}

/* ---- unanswered reads ---- */

static bool is_marked(const struct read_order *order, uint64_t token)
{
    const struct read_mark *mark = order->marks[bucket_of(token)];
    while (mark != NULL && mark->token != token) {
        mark = mark->next;
    }
    return mark != NULL;
}

static bool must_wait(const struct read_order *order, const struct call *call)
{
    if (call->route.readonly) {
        return false;
    }
    return call->route.key_hash == 0 ? is_marked(order, token_of(call, ANY_KEY))
                                     : is_marked(order, token_of(call, call->route.key_hash)) ||
                                           is_marked(order, token_of(call, SEVERAL_KEYS));
}

static void let_pass(struct read_order *order, struct call *call)
{
    const uint64_t key = call->route.key_hash != 0 ? call->route.key_hash : SEVERAL_KEYS;
    call->has_passed = true;
    for (size_t i = 0; call->route.readonly && i < READ_MARKS; i++) {
        struct read_mark *mark = &call->marks[i];
        mark->token = token_of(call, i == 0 ? key : ANY_KEY);
        LIST_APPEND(order->marks[bucket_of(mark->token)], mark, next, previous);
    }
}

/* ---- gates ---- */

static struct gate *find_gate(const struct read_order *order, const struct call *call)
{
    const uint64_t token = token_of(call, ANY_KEY);
    struct gate *gate = order->gates[bucket_of(token)];
    while (gate != NULL && gate->token != token) {
        gate = gate->next;
    }
    return gate;
}

static void set_due(struct read_order *order, struct gate *gate, bool is_due)
{
    if (is_due && !gate->is_due) {
        LIST_APPEND(order->due, gate, due_next, due_previous);
    } else if (!is_due && gate->is_due) {
        LIST_REMOVE(order->due, gate, due_next, due_previous);
    }
    gate->is_due = is_due;
}

/* The gate is freed if that was its last call. */
static void leave(struct read_order *order, struct gate *gate, struct call *call)
{
    call_list_remove(&gate->calls, call);
    call->place = CALL_NOWHERE;
    set_due(order, gate, gate->calls.count > 0);
    if (gate->calls.count == 0) {
        LIST_REMOVE(order->gates[bucket_of(gate->token)], gate, next, previous);
        free(gate);
    }
}

bool read_order_defer(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    /* Without names no write is sent again after it may have been executed. */
    if (call->has_passed || !call_is_ordered(call) || !handle->table.once) {
        return false;
    }
    struct gate *gate = find_gate(order, call);
    if (gate == NULL && !must_wait(order, call)) {
        let_pass(order, call);
        return false;
    }
    if (gate == NULL) {
        gate = calloc(1, sizeof(*gate));
        if (gate == NULL) {
            call_set_error(call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
            engine_complete(handle, call);
            return true;
        }
        gate->token = token_of(call, ANY_KEY);
        LIST_APPEND(order->gates[bucket_of(gate->token)], gate, next, previous);
    }
    call->place = CALL_BEHIND_READ;
    call_list_append(&gate->calls, call);
    return true;
}

void read_order_completed(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    if (!call->has_passed || !call->route.readonly) {
        return;
    }
    for (size_t i = 0; i < READ_MARKS; i++) {
        struct read_mark *mark = &call->marks[i];
        LIST_REMOVE(order->marks[bucket_of(mark->token)], mark, next, previous);
    }
    /* Not released here: earlier calls of a broken connection may not have been retried yet. */
    struct gate *gate = find_gate(order, call);
    if (gate != NULL) {
        set_due(order, gate, true);
    }
    if (gate != NULL && call->reply == NULL) {
        engine_schedule(handle, clock_now_ms()); /* this thread may not be the one that polls */
    }
}

void read_order_remove(struct torc *handle, struct call *call)
{
    struct gate *gate = find_gate(&handle->read_order, call);
    assert(gate != NULL);
    leave(&handle->read_order, gate, call);
}

void read_order_release(struct torc *handle)
{
    struct read_order *order = &handle->read_order;
    while (order->due != NULL && !handle->closing) {
        struct gate *gate = order->due;
        struct call *call = gate->calls.first;
        if (must_wait(order, call)) {
            set_due(order, gate, false);
        } else {
            leave(order, gate, call);
            let_pass(order, call);
            dispatch_in_order(handle, call);
        }
    }
}
