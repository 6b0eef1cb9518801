#include "client/engine/read_order.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "client/engine/clock.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"
#include "client/engine/quick_lane.h"

#include <assert.h>
#include <stdlib.h>

/* Tokens stand for a key, or for one of these four. They use bits above those of a slot number. */
#define ANY_KEY (UINT64_C(1) << 16)
#define SEVERAL_KEYS (UINT64_C(2) << 16)
#define QUICK_LANE (UINT64_C(3) << 16)
#define ORDINARY_LANE (UINT64_C(4) << 16)

struct wait_queue {
    struct wait_queue *next, *previous; /* in its bucket */
    struct wait_queue *due_next, *due_previous;
    uint64_t token;
    struct call_list calls; /* CALL_BEHIND_READ */
    bool is_due;
};

/* Hashes the call's origin and slot with `what`: a key's hash, or one of those four. A collision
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

/* ---- unanswered calls ---- */

static bool is_marked(const struct read_order *order, uint64_t token)
{
    const struct read_ticket *ticket = order->tickets[bucket_of(token)];
    while (ticket != NULL && ticket->token != token) {
        ticket = ticket->next;
    }
    return ticket != NULL;
}

static bool may_be_quick(const struct torc *handle, const struct call *call)
{
    return quick_lane_suits(handle, call) &&
           !is_marked(&handle->read_order, token_of(call, ORDINARY_LANE));
}

/* For a call that takes the ordinary lane. */
static bool must_wait(const struct read_order *order, const struct call *call)
{
    if (order->quick_count > 0 && is_marked(order, token_of(call, QUICK_LANE))) {
        return true;
    }
    if (call->route.readonly) {
        return false;
    }
    return call->route.key_hash == 0 ? is_marked(order, token_of(call, ANY_KEY))
                                     : is_marked(order, token_of(call, call->route.key_hash)) ||
                                           is_marked(order, token_of(call, SEVERAL_KEYS));
}

static void add_ticket(struct read_order *order, struct call *call, uint64_t what)
{
    assert(call->ticket_count < READ_TICKETS);
    struct read_ticket *ticket = &call->tickets[call->ticket_count++];
    ticket->token = token_of(call, what);
    LIST_APPEND(order->tickets[bucket_of(ticket->token)], ticket, next, previous);
}

static void admit(struct read_order *order, struct call *call, bool is_quick)
{
    call->admitted = true;
    call->is_quick = is_quick;
    order->quick_count += is_quick;
    add_ticket(order, call, is_quick ? QUICK_LANE : ORDINARY_LANE);
    if (call->route.readonly && !is_quick) {
        add_ticket(order, call, call->route.key_hash != 0 ? call->route.key_hash : SEVERAL_KEYS);
        add_ticket(order, call, ANY_KEY);
    }
}

/* False if it has to wait. */
static bool try_to_admit(struct torc *handle, struct call *call)
{
    const bool is_quick = may_be_quick(handle, call);
    if (!is_quick && must_wait(&handle->read_order, call)) {
        return false;
    }
    admit(&handle->read_order, call, is_quick);
    return true;
}

/* A quick read has one ticket, and a bucket has its tickets in the order of their admission. */
static struct call *quick_read_of(struct read_ticket *ticket)
{
    return (struct call *)(void *)((char *)ticket - offsetof(struct call, tickets));
}

const struct call *read_order_find_earlier(const struct torc *handle, const struct call *call)
{
    assert(call->is_quick);
    if (call->ticket_count == 0) {
        return NULL;
    }
    const uint64_t token = call->tickets[0].token;
    const struct read_ticket *first = handle->read_order.tickets[bucket_of(token)];
    for (const struct read_ticket *at = &call->tickets[0]; at != first; at = at->previous) {
        if (at->previous->token == token) {
            return quick_read_of(at->previous);
        }
    }
    return NULL;
}

/* Each void read passes that on when it leaves, also to a read that was admitted meanwhile. */
static void make_next_void(const struct call *call)
{
    struct read_ticket *ticket = call->tickets[0].next;
    while (ticket != NULL && ticket->token != call->tickets[0].token) {
        ticket = ticket->next;
    }
    if (ticket != NULL) {
        quick_read_of(ticket)->is_void = true;
    }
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
        free(queue);
    }
}

bool read_order_defer(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    /* Without request IDs, a write that may have been executed is never retried, so retries cannot
     * reorder it with a read. And there is no quick lane. */
    if (call->admitted || !call_is_ordered(call) || !handle->table.once) {
        return false;
    }
    struct wait_queue *queue = find_queue(order, call);
    if (queue == NULL && try_to_admit(handle, call)) {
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
        LIST_APPEND(order->queues[bucket_of(queue->token)], queue, next, previous);
    }
    call->place = CALL_BEHIND_READ;
    call_list_append(&queue->calls, call);
    return true;
}

static void give_up_tickets(struct torc *handle, struct call *call)
{
    struct read_order *order = &handle->read_order;
    if (call->is_void) {
        make_next_void(call);
    }
    order->quick_count -= call->is_quick;
    while (call->ticket_count > 0) {
        struct read_ticket *ticket = &call->tickets[--call->ticket_count];
        LIST_REMOVE(order->tickets[bucket_of(ticket->token)], ticket, next, previous);
    }
    if (!call->route.readonly) {
        return; /* no call waits here for a write */
    }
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

void read_order_completed(struct torc *handle, struct call *call)
{
    /* A write that has timed out on its connection may still be executed. */
    if (call->ticket_count > 0 && (call->route.readonly || call->place != CALL_IN_FLIGHT)) {
        give_up_tickets(handle, call);
    }
}

void read_order_leave_quick_lane(struct torc *handle, struct call *call)
{
    if (call->admitted) {
        call->is_void = true;
        give_up_tickets(handle, call);
        admit(&handle->read_order, call, false);
    }
    call->is_quick = false;
    call->is_void = false;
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
        if (try_to_admit(handle, call)) {
            dequeue(order, queue, call);
            dispatch_in_order(handle, call);
        } else {
            set_due(order, queue, false);
        }
    }
}
