#include "client/engine/read_order.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"

#include <assert.h>
#include <stdlib.h>

/* Tokens stand for a key, or for one of these three. They use bits above those of a slot number. */
#define ANY_KEY (UINT64_C(1) << 16)
#define SEVERAL_KEYS (UINT64_C(2) << 16)
#define MOVED_READ (UINT64_C(3) << 16)

struct wait_queue {
    struct wait_queue *next, *previous; /* in its bucket */
    struct wait_queue *due_next, *due_previous;
    uint64_t token;
    struct call_list calls; /* CALL_BEHIND_READ */
    bool is_due;
};

/* Hashes the call's origin and slot with `what`: a key's hash, or one of those three. A collision
 * only makes a write wait longer than necessary. */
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
    const struct read_ticket *ticket = order->tickets[bucket_of(token)];
    while (ticket != NULL && ticket->token != token) {
        ticket = ticket->next;
    }
    return ticket != NULL;
}

static bool must_wait(const struct torc *handle, const struct call *call)
{
    const struct read_order *order = &handle->read_order;
    if (order->moved_count > 0 && is_marked(order, token_of(call, MOVED_READ))) {
        return true;
    }
    /* Without request IDs, a write that may have been executed is never retried, so retries cannot
     * reorder it with a read. It may then come here late, and must not wait for a later read. */
    if (call->route.readonly || !handle->table.once) {
        return false;
    }
    return call->route.key_hash == 0 ? is_marked(order, token_of(call, ANY_KEY))
                                     : is_marked(order, token_of(call, call->route.key_hash)) ||
                                           is_marked(order, token_of(call, SEVERAL_KEYS));
}

static void add_tickets(struct read_order *order, struct call *call, uint64_t what)
{
    for (size_t i = 0; i < READ_TICKETS; i++) {
        struct read_ticket *ticket = &call->tickets[i];
        ticket->token = token_of(call, i == 0 ? what : ANY_KEY);
        LIST_APPEND(order->tickets[bucket_of(ticket->token)], ticket, next, previous);
    }
}

static void remove_tickets(struct read_order *order, struct call *call)
{
    for (size_t i = 0; i < READ_TICKETS; i++) {
        struct read_ticket *ticket = &call->tickets[i];
        LIST_REMOVE(order->tickets[bucket_of(ticket->token)], ticket, next, previous);
    }
}

static void admit(struct read_order *order, struct call *call)
{
    call->admitted = true;
    if (call->route.readonly) {
        add_tickets(order, call, call->route.key_hash != 0 ? call->route.key_hash : SEVERAL_KEYS);
    }
}

void read_order_note_move(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    if (!call_is_in_slot_order(call)) {
        return; /* it keeps no order, or has moved before */
    }
    if (call->admitted) {
        remove_tickets(order, call);
    }
    call->admitted = true;
    add_tickets(order, call, MOVED_READ);
    order->moved_count++;
}

/* The reads of one origin and slot move together, so their tickets are in their order. */
static const struct call *find_moved_before(const struct read_order *order, const struct call *call)
{
    const struct read_ticket *ticket = &call->tickets[0];
    const uint64_t token = ticket->token;
    while (ticket != order->tickets[bucket_of(token)]) {
        ticket = ticket->previous;
        if (ticket->token == token) {
            return (const struct call *)(const void *)((const char *)ticket -
                                                       offsetof(struct call, tickets));
        }
    }
    return NULL;
}

bool read_order_delay_moved(struct torc *handle, struct call *call)
{
    assert(call->has_moved);
    const struct call *earlier =
        call_is_ordered(call) ? find_moved_before(&handle->read_order, call) : NULL;
    if (earlier == NULL || earlier->place != CALL_DELAYED) {
        return false;
    }
    engine_delay(handle, call, earlier->due_ms);
    return true;
}

/* ---- wait queues ---- */

static struct wait_queue *find_queue(const struct read_order *order, const struct call *call)
{
    const uint64_t token = token_of(call, ANY_KEY);
    struct wait_queue *queue = order->queues[bucket_of(token)];
    while (queue != NULL && queue->token != token) {
        queue = queue->next;
    }
    return queue;
}

static void set_due(struct read_order *order, struct wait_queue *queue, bool is_due)
{
    if (is_due && !queue->is_due) {
        LIST_APPEND(order->due, queue, due_next, due_previous);
    } else if (!is_due && queue->is_due) {
        LIST_REMOVE(order->due, queue, due_next, due_previous);
    }
    queue->is_due = is_due;
}

/* Frees the queue if the call was its last. */
static void dequeue(struct read_order *order, struct wait_queue *queue, struct call *call)
{
    call_list_remove(&queue->calls, call);
    call->place = CALL_NOWHERE;
    set_due(order, queue, queue->calls.count > 0);
    if (queue->calls.count == 0) {
        LIST_REMOVE(order->queues[bucket_of(queue->token)], queue, next, previous);
        order->queue_count--;
        free(queue);
    }
}

bool read_order_defer(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    const bool is_needed = handle->table.once || order->moved_count > 0 || order->queue_count > 0;
    if (call->admitted || !call_is_ordered(call) || !is_needed) {
        return false;
    }
    struct wait_queue *queue = find_queue(order, call);
    if (queue == NULL && !must_wait(handle, call)) {
        admit(order, call);
        return false;
    }
    if (queue == NULL) {
        queue = calloc(1, sizeof(*queue));
        if (queue == NULL) {
            call_set_error(call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
            engine_complete(handle, call);
            return true;
        }
        queue->token = token_of(call, ANY_KEY);
        order->queue_count++;
        LIST_APPEND(order->queues[bucket_of(queue->token)], queue, next, previous);
    }
    call->place = CALL_BEHIND_READ;
    call_list_append(&queue->calls, call);
    return true;
}

void read_order_completed(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    if (!call->admitted || !call->route.readonly) {
        return;
    }
    remove_tickets(order, call);
    order->moved_count -= call->has_moved;
    /* Only marks the queue as due. Dispatching now could overtake earlier calls of a broken
     * connection that have not been retried yet. */
    struct wait_queue *queue = find_queue(order, call);
    if (queue != NULL) {
        set_due(order, queue, true);
    }
    if (queue != NULL && call->reply == NULL) {
        engine_schedule(handle, clock_now_ms()); /* this thread may not be the one that polls */
    }
}

void read_order_remove(struct torc *handle, struct call *call)
{
    struct wait_queue *queue = find_queue(&handle->read_order, call);
    assert(queue != NULL);
    dequeue(&handle->read_order, queue, call);
}

void read_order_release(struct torc *handle)
{
    struct read_order *order = &handle->read_order;
    while (order->due != NULL && !handle->closing) {
        struct wait_queue *queue = order->due;
        struct call *call = queue->calls.first;
        if (must_wait(handle, call)) {
            set_due(order, queue, false);
        } else {
            dequeue(order, queue, call);
            admit(order, call);
            dispatch_in_order(handle, call);
        }
    }
}
