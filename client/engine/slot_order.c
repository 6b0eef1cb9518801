#include "client/engine/slot_order.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/connection.h"
#include "client/engine/dispatch.h"
#include "client/engine/engine.h"
#include "client/engine/handle.h"

#include <assert.h>
#include <stdlib.h>

#define HELD_SLOTS_AT_ONCE 256

struct held_slot {
    struct held_slot *next;
    struct call_list calls; /* CALL_HELD */
    size_t in_flight;
    uint64_t due_ms; /* when the first call may be sent, if nothing is in flight */
    uint16_t slot;
    bool confirmed; /* a node serves the slot: all other calls may be sent */
};

static struct held_slot *find(const struct torc *handle, uint16_t slot)
{
    struct held_slot *held = handle->slot_order.held[slot % HELD_SLOT_BUCKETS];
    while (held != NULL && held->slot != slot) {
        held = held->next;
    }
    return held;
}

static size_t count_of_slot(const struct call_list *list, uint16_t slot)
{
    size_t count = 0;
    for (const struct call *call = list->first; call != NULL; call = call->next) {
        count += call_is_in_slot_order(call) && call->route.slot == slot;
    }
    return count;
}

static size_t count_on_connection(const struct connection *connection, uint16_t slot)
{
    return count_of_slot(&connection->in_flight, slot) + count_of_slot(&connection->queue, slot);
}

/* A slot's calls may be at an old and a new owner, and on the connections of the near cache. */
static size_t count_on_all_connections(const struct torc *handle, uint16_t slot)
{
    size_t count = 0;
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            count += count_on_connection(node->connections[j], slot);
        }
    }
    return count;
}

bool slot_order_choose_client_port(struct torc *handle, struct call *call)
{
    struct slot_order *order = &handle->slot_order;
    assert(!call->at_client_port);
    /* The near cache has connections of its own. */
    const bool follows = order->client_port_total > 0 && call_is_in_slot_order(call) &&
                         !call->near_cacheable && order->client_port_calls[call->route.slot] > 0;
    if (!(follows || call->route.needs_client_port) ||
        !topology_has_two_ports(handle->routing.topology, call_slot(call))) {
        return false;
    }
    if (call_is_in_slot_order(call)) {
        call->at_client_port = true;
        order->client_port_calls[call->route.slot]++;
        order->client_port_total++;
    }
    return true;
}

static void leave_port(struct slot_order *order, struct call *call)
{
    if (call->at_client_port) {
        assert(order->client_port_calls[call->route.slot] > 0);
        call->at_client_port = false;
        order->client_port_calls[call->route.slot]--;
        order->client_port_total--;
    }
}

/* A call has left its connection. It may also fail without having been on one. */
static void note_returned(struct held_slot *held)
{
    if (held->in_flight > 0) {
        held->in_flight--;
    }
}

/* Moves unsent calls of the slot from the connection to the held ones. */
static void take_back_queued(struct slot_order *order, struct connection *connection,
                             struct held_slot *held)
{
    for (struct call *call = connection->queue.first, *next; call != NULL; call = next) {
        next = call->next;
        if (call_is_in_slot_order(call) && call->route.slot == held->slot) {
            call_list_remove(&connection->queue, call);
            connection->node->outstanding--;
            leave_port(order, call);
            note_returned(held);
            call->connection = NULL;
            call->place = CALL_HELD;
            call_list_insert(&held->calls, call);
        }
    }
}

/* New calls of the slot wait from now on, until `in_flight` calls have returned. NULL without
 * memory. */
static struct held_slot *create(struct torc *handle, uint16_t slot, size_t in_flight)
{
    struct held_slot **bucket = &handle->slot_order.held[slot % HELD_SLOT_BUCKETS];
    struct held_slot *held = calloc(1, sizeof(*held));
    if (held != NULL) {
        held->slot = slot;
        held->in_flight = in_flight;
        held->confirmed = true;
        held->next = *bucket;
        *bucket = held;
        handle->slot_order.count++;
    }
    return held;
}

static void destroy(struct torc *handle, struct held_slot *held)
{
    struct held_slot **link = &handle->slot_order.held[held->slot % HELD_SLOT_BUCKETS];
    assert(held->calls.count == 0);
    while (*link != held) {
        link = &(*link)->next;
    }
    *link = held->next;
    handle->slot_order.count--;
    free(held);
}

static void release_all(struct torc *handle, struct held_slot *held)
{
    struct call_list calls = held->calls;
    held->calls = (struct call_list){0};
    destroy(handle, held);
    for (struct call *call; (call = call_list_take(&calls)) != NULL;) {
        call->place = CALL_NOWHERE;
        /* If the first of them is refused, the slot is held again, and the others must wait. */
        dispatch_in_order(handle, call);
    }
}

/* Sends what may be sent, once nothing is in flight. */
static void send_next(struct torc *handle, struct held_slot *held)
{
    if (held->in_flight > 0) {
        return;
    }
    if (held->confirmed || held->calls.count == 0) {
        release_all(handle, held);
        return;
    }
    const uint64_t now_ms = clock_now_ms();
    if (now_ms < held->due_ms) {
        engine_schedule(handle, held->due_ms);
        return;
    }
    struct call *first = call_list_take(&held->calls);
    first->place = CALL_NOWHERE;
    held->in_flight = 1;
    dispatch(handle, first);
}

/* Holds the slot until its calls have returned. `returning` of them have left their connection
 * already, but are not retried or completed yet. False: no memory. */
static bool fence(struct torc *handle, uint16_t slot, size_t returning)
{
    if (find(handle, slot) != NULL) {
        return true;
    }
    const size_t in_flight = count_on_all_connections(handle, slot) + returning;
    return in_flight == 0 || create(handle, slot, in_flight) != NULL;
}

/* Holds the slot while it has calls at its owner's direct port. False: no memory. */
static bool fence_direct_port(struct torc *handle, uint16_t slot)
{
    if (handle->slot_order.client_port_calls[slot] > 0 ||
        !topology_has_two_ports(handle->routing.topology, slot)) {
        return true;
    }
    int error;
    const struct node *owner = dispatch_owner(handle, slot, &error);
    if (owner == NULL) {
        return false;
    }
    return count_on_connection(node_connection(owner, slot, false), slot) == 0 ||
           fence(handle, slot, 0);
}

bool slot_order_defer(struct torc *handle, struct call *call)
{
    if (call->route.needs_client_port && call_is_in_slot_order(call) &&
        !fence_direct_port(handle, call->route.slot)) {
        call_set_error(call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
        engine_complete(handle, call);
        return true;
    }
    if (handle->slot_order.count == 0 || !call_is_in_slot_order(call)) {
        return false;
    }
    struct held_slot *held = find(handle, call->route.slot);
    if (held == NULL) {
        return false;
    }
    call->place = CALL_HELD;
    call_list_insert(&held->calls, call);
    return true;
}

/* True if the calls have different keys that a node has placed in different slots, although the
 * handle's key groups put them into one. */
static bool are_apart(const struct call *a, const struct call *b)
{
    return call_slot(a) != call_slot(b) && a->route.key_hash != b->route.key_hash &&
           a->route.key_hash != 0 && b->route.key_hash != 0;
}

/* A call was executed. Fails earlier calls of the same origin whose retry would come after it. */
static void fail_overtaken(struct torc *handle, struct held_slot *held, const struct call *executed)
{
    for (struct call *call = held->calls.first, *next; call != NULL; call = next) {
        next = call->next;
        if (call->sequence < executed->sequence && call->origin == executed->origin &&
            !(call->route.readonly && executed->route.readonly) && !are_apart(call, executed)) {
            call_list_remove(&held->calls, call);
            call->place = CALL_NOWHERE;
            call_set_error(call, TORC_EAGAIN, NULL,
                           "not executed: a retry would have come after later commands");
            engine_complete(handle, call);
        }
    }
}

void slot_order_returned(struct torc *handle, struct call *call, enum slot_order_fate fate)
{
    leave_port(&handle->slot_order, call);
    if (handle->slot_order.count == 0 || !call_is_in_slot_order(call)) {
        return;
    }
    struct held_slot *held = find(handle, call->route.slot);
    if (held == NULL) {
        return;
    }
    note_returned(held);
    if (fate != SLOT_ORDER_NOT_EXECUTED) {
        fail_overtaken(handle, held, call);
    }
    held->confirmed = held->confirmed || fate == SLOT_ORDER_EXECUTED;
    send_next(handle, held);
}

bool slot_order_retry(struct torc *handle, struct call *call, uint64_t delay_ms)
{
    leave_port(&handle->slot_order, call);
    if (!fence(handle, call->route.slot, 1)) {
        return false;
    }
    struct held_slot *held = find(handle, call->route.slot);
    note_returned(held);
    /* Only the first retry can find calls in the queue: later calls have been held since. */
    if (held->confirmed && call->connection != NULL) {
        take_back_queued(&handle->slot_order, call->connection, held);
    }
    call->connection = NULL;
    call->place = CALL_HELD;
    call_list_insert(&held->calls, call);
    held->confirmed = false;
    held->due_ms = clock_now_ms() + delay_ms;
    if (delay_ms == 0) {
        send_next(handle, held);
    } else {
        engine_schedule(handle, held->due_ms);
    }
    return true;
}

bool slot_order_fence(struct torc *handle, const struct call *redirected, uint16_t slot)
{
    const bool counts = call_is_in_slot_order(redirected) && redirected->route.slot == slot;
    return fence(handle, slot, counts ? 1 : 0);
}

static bool is_at_owner(const struct topology *topology, const struct call *call)
{
    const struct topology_set *set = topology_owners(topology, call->route.slot);
    if (set == NULL) {
        return false;
    }
    const struct topology_node *owner = &topology->nodes[set->nodes[0]];
    return endpoint_compare(call->at_client_port ? &owner->any : &owner->direct,
                            &call->connection->node->endpoint) == 0;
}

/* Fences the slots of the list's calls that have another owner in the new topology. */
static bool fence_list(struct torc *handle, const struct topology *topology,
                       const struct call_list *list)
{
    for (const struct call *call = list->first; call != NULL; call = call->next) {
        if (call_is_in_slot_order(call) && !is_at_owner(topology, call) &&
            !fence(handle, call->route.slot, 0)) {
            return false;
        }
    }
    return true;
}

bool slot_order_fence_all(struct torc *handle, const struct topology *topology)
{
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            const struct connection *connection = node->connections[j];
            if (!fence_list(handle, topology, &connection->in_flight) ||
                !fence_list(handle, topology, &connection->queue)) {
                return false;
            }
        }
    }
    return true;
}

struct connection *slot_order_find_timed_out(const struct torc *handle, uint16_t slot)
{
    for (size_t i = 0; i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            /* While an older call has time left, its own timer watches the connection. */
            const struct call *call = node->connections[j]->in_flight.first;
            for (; call != NULL && call->completed; call = call->next) {
                if (call_is_in_slot_order(call) && call->route.slot == slot) {
                    return node->connections[j];
                }
            }
        }
    }
    return NULL;
}

void slot_order_remove(struct torc *handle, struct call *call)
{
    struct held_slot *held = find(handle, call->route.slot);
    assert(held != NULL);
    call_list_remove(&held->calls, call);
    call->place = CALL_NOWHERE;
    if (held->calls.count == 0 && held->in_flight == 0) {
        destroy(handle, held);
    }
}

/* Collects the held slots that are due, and schedules the others. */
static size_t collect_due(struct torc *handle, uint64_t now_ms, uint16_t slots[HELD_SLOTS_AT_ONCE])
{
    size_t count = 0;
    for (size_t i = 0; i < HELD_SLOT_BUCKETS; i++) {
        for (const struct held_slot *held = handle->slot_order.held[i]; held != NULL;
             held = held->next) {
            if (held->in_flight > 0) {
                continue;
            }
            if (now_ms < held->due_ms && !held->confirmed) {
                engine_schedule(handle, held->due_ms);
            } else if (count < HELD_SLOTS_AT_ONCE) {
                slots[count++] = held->slot;
            } else {
                engine_schedule(handle, now_ms + 1); /* in the next turn */
            }
        }
    }
    return count;
}

void slot_order_run(struct torc *handle, uint64_t now_ms)
{
    /* A call may be refused at once, and its slot be held again. So collect first: each slot gets
     * one turn. */
    uint16_t slots[HELD_SLOTS_AT_ONCE];
    const size_t count = handle->slot_order.count == 0 ? 0 : collect_due(handle, now_ms, slots);
    for (size_t i = 0; i < count; i++) {
        struct held_slot *held = find(handle, slots[i]);
        if (held != NULL) {
            send_next(handle, held);
        }
    }
}

void slot_order_deinit(struct slot_order *order)
{
    for (size_t i = 0; i < HELD_SLOT_BUCKETS; i++) {
        while (order->held[i] != NULL) {
            struct held_slot *held = order->held[i];
            assert(held->calls.count == 0);
            order->held[i] = held->next;
            free(held);
        }
    }
}
