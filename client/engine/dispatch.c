#include "client/engine/dispatch.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/fan_out.h"
#include "client/engine/outcome.h"
#include "client/engine/quick_lane.h"
#include "client/engine/replica_reads.h"
#include "client/engine/transaction.h"

#include <assert.h>
#include <stdlib.h>

static uint32_t switches_of(const struct topology *topology)
{
    const struct view *view = topology == NULL ? NULL : topology->view;
    return view == NULL || view->groups == NULL ? 0 : view->groups->switches;
}

int dispatch_use_topology(struct torc *handle, struct topology *topology)
{
    struct node **direct = calloc(topology->node_count + 1, sizeof(struct node *));
    struct node **any = calloc(topology->node_count + 1, sizeof(struct node *));
    struct node **replicas = calloc(topology->node_count + 1, sizeof(struct node *));
    if (direct == NULL || any == NULL || replicas == NULL ||
        !slot_order_fence_all(handle, topology)) {
        free(direct);
        free(any);
        free(replicas);
        return TORC_ENOMEM;
    }
    free(handle->primary_nodes);
    free(handle->any_nodes);
    free(handle->replica_nodes);
    handle->primary_nodes = direct;
    handle->any_nodes = any;
    handle->replica_nodes = replicas;
    handle->trim_nodes = true;
    const bool keys_moved = switches_of(handle->routing.topology) != switches_of(topology);
    routing_adopt(&handle->routing, topology);
    if (keys_moved) {
        group_order_fence(handle);
    }
    near_cache_owners_changed(handle);
    return TORC_OK;
}

static struct node *cached_node(struct torc *handle, struct node **cache, const struct endpoint *at,
                                int *error)
{
    if (*cache == NULL) {
        *cache = nodes_get(&handle->nodes, at, handle->options.connections_per_node);
        *error = *cache == NULL ? TORC_ENOMEM : TORC_OK;
    }
    return *cache;
}

struct node *dispatch_owner(struct torc *handle, uint16_t slot, int *error)
{
    const struct routing *routing = &handle->routing;
    if (routing->exception_count > 0) {
        const struct endpoint *exception = routing_exception(routing, slot);
        if (exception != NULL) {
            struct node *node =
                nodes_get(&handle->nodes, exception, handle->options.connections_per_node);
            *error = node == NULL ? TORC_ENOMEM : TORC_OK;
            return node;
        }
    }
    const struct topology_set *set = topology_owners(routing->topology, slot);
    if (set == NULL) {
        *error = TORC_ECONNECT;
        return NULL;
    }
    const size_t index = set->nodes[0];
    return cached_node(handle, &handle->primary_nodes[index],
                       &routing->topology->nodes[index].direct, error);
}

static struct node *any_node(struct torc *handle, int *error)
{
    const struct topology *topology = handle->routing.topology;
    const size_t index = topology_any(topology, handle->next_any);
    if (index == topology->node_count) {
        *error = TORC_ECONNECT;
        return NULL;
    }
    return cached_node(handle, &handle->any_nodes[index], &topology->nodes[index].any, error);
}

int dispatch_route(struct torc *handle, const struct call *call, struct request_route *out)
{
    const struct command_table *table =
        atomic_load_explicit(&handle->commands, memory_order_relaxed);
    assert(table != NULL);
    if (call->command_count > 0) {
        return transaction_route(handle, call, out);
    }
    int result = request_split(&handle->scratch, (struct bytes){call->request, call->size});
    if (result != TORC_OK) {
        assert(result == TORC_ENOMEM); /* libtorc encoded it, so it is valid */
        return result;
    }
    *out = request_route(table, topology_groups(handle->routing.topology), handle->scratch.items,
                         handle->scratch.count);
    /* The transaction that follows a WATCH may use any keys. */
    out->needs_client_port = out->needs_client_port || call->is_watch;
    return TORC_OK;
}

/* For a call that was built before the table of commands was known, or without the key groups. */
static int find_route(struct torc *handle, struct call *call)
{
    const int result = dispatch_route(handle, call, &call->route);
    call->routed = result == TORC_OK;
    return result;
}

static struct node *shared_node(struct torc *handle, struct call *call, int *error)
{
    if (call->ask_target != NULL) {
        struct node *asked = call->ask_target;
        call->ask_target = NULL;
        call->asking = true;
        call->skip_asking_reply = true;
        return asked;
    }
    if (TORC_UNLIKELY(replica_reads_allowed(handle, call))) {
        struct node *node = replica_reads_choose(handle, call);
        if (node != NULL) {
            return node;
        }
    }
    const uint16_t slot = call_slot(call);
    if (slot == REQUEST_NO_SLOT) {
        return any_node(handle, error);
    }
    if (slot_order_choose_client_port(handle, call)) {
        const struct topology *topology = handle->routing.topology;
        const size_t index = topology_owners(topology, slot)->nodes[0];
        return cached_node(handle, &handle->any_nodes[index], &topology->nodes[index].any, error);
    }
    return dispatch_owner(handle, slot, error);
}

static struct node *find_node(struct torc *handle, struct call *call, int *error)
{
    *error = TORC_OK;
    if (call->target != NULL) {
        return call->target;
    }
    /* Only one connection keeps the order of quick reads, even if the slot has a new owner. */
    const struct call *earlier = call->is_quick ? read_order_find_earlier(handle, call) : NULL;
    if (earlier != NULL && !replica_reads_allowed(handle, call)) {
        return earlier->connection->node;
    }
    if (TORC_UNLIKELY(call->near_cacheable) && !call->is_quick && quick_lane_exists(handle)) {
        call->near_cacheable = false; /* the near cache's connections are quick too */
    }
    struct node *node = shared_node(handle, call, error);
    if (TORC_UNLIKELY(call->near_cacheable) && node != NULL && !call->asking) {
        struct node *tracked = near_cache_route(handle, call, node);
        return tracked != NULL ? tracked : node;
    }
    if (TORC_UNLIKELY(call->route.blocking || call->is_watch || call->subscription != NULL) &&
        node != NULL) {
        node = nodes_get_for(&handle->nodes, &node->endpoint,
                             call->subscription != NULL ? NODE_SUBSCRIBER : NODE_DEDICATED,
                             DEDICATED_CONNECTIONS_MAX);
        *error = node == NULL ? TORC_ENOMEM : TORC_OK;
    }
    return node;
}

void dispatch_schedule_flush(struct torc *handle, struct connection *connection)
{
    if (!connection->flush_scheduled) {
        connection->flush_scheduled = true;
        connection->flush_next = handle->flush_first;
        handle->flush_first = connection;
    }
}

static bool is_unused(const struct connection *connection)
{
    return connection->queue.count == 0 && connection->in_flight.count == 0;
}

void dispatch_open(struct torc *handle, struct connection *connection)
{
    connection_open(handle, connection);
    engine_schedule(handle, connection_due_ms(connection));
    engine_wake(handle);
}

/* Opens the connection if it is closed. It may have failed afterwards. */
static void prepare(struct torc *handle, struct connection *connection, uint64_t now_ms)
{
    if (connection->state == CONNECTION_OPEN && !connection->failed && is_unused(connection) &&
        !connection->receiving && now_ms >= connection->received_ms + IDLE_CHECK_MS) {
        connection_check_idle(connection);
        outcome_connection_failed(handle, connection);
    }
    if (connection->state == CONNECTION_CLOSED) {
        dispatch_open(handle, connection);
    }
}

/* A connection without calls; an open one if possible. NULL: there is none. */
static struct connection *free_connection(const struct node *node)
{
    struct connection *found = NULL;
    for (size_t i = 0; i < node->connection_count; i++) {
        struct connection *connection = node->connections[i];
        if (!is_unused(connection) || connection->failed || connection->watch != NULL) {
            continue;
        }
        if (connection->state == CONNECTION_OPEN) {
            return connection;
        }
        found = found == NULL ? connection : found;
    }
    return found;
}

static struct connection *choose_connection(const struct node *node, const struct call *call)
{
    if (call->target_connection != NULL) {
        return call->target_connection;
    }
    if (node->use == NODE_DEDICATED || node->use == NODE_SUBSCRIBER || node->use == NODE_SEED) {
        return free_connection(node);
    }
    /* Calls of one slot use the same connection, which keeps their order. */
    return node_connection(node,
                           call->route.slot == REQUEST_NO_SLOT ? call->sequence : call->route.slot,
                           call->is_quick);
}

static void enqueue_on(struct torc *handle, struct connection *connection, struct call *call,
                       uint64_t now_ms)
{
    if (TORC_UNLIKELY(now_ms >= handle->discovery.check_ms)) {
        discovery_check(handle, connection, call, now_ms);
    }
    call->has_id = idempotent_write_wanted(handle, call);
    call->reply_count = 0;
    call->prefix_size = 0;
    call->prefix_replaces = 0;
    call->connection = connection;
    call->place = CALL_QUEUED;
    call->attempt_deadline_ms = UINT64_MAX;
    const uint64_t patience_ms = call->subscription != NULL ? handle->options.timeout_ms
                                                            : handle->options.attempt_timeout_ms;
    if (patience_ms > 0 && !call->route.blocking) {
        call->attempt_deadline_ms = now_ms + patience_ms;
        engine_schedule(handle, call->attempt_deadline_ms);
    }
    call_list_append(&connection->queue, call);
    connection->node->outstanding++;
    dispatch_schedule_flush(handle, connection);
    outcome_connection_failed(handle, connection);
}

static void enqueue(struct torc *handle, struct node *node, struct call *call)
{
    struct connection *connection = choose_connection(node, call);
    if (connection == NULL) {
        engine_fail(handle, call, TORC_EOVERLOAD, &node->endpoint,
                    call->subscription != NULL
                        ? "too many subscriptions at the node"
                        : "too many blocking commands and watches at the node");
        return;
    }
    const uint64_t now_ms = clock_now_ms();
    prepare(handle, connection, now_ms);
    enqueue_on(handle, connection, call, now_ms);
}

/* Sends the call on the connection that its WATCH has reserved, which ends the reservation. So a
 * retry fails here, since the keys are no longer watched. */
static void dispatch_watched(struct torc *handle, struct call *call)
{
    const uint64_t now_ms = clock_now_ms();
    const struct topology *topology = handle->routing.topology;
    struct connection *connection = transaction_find_reserved(handle, call->watch);
    /* A frozen node would leave the outcome unknown. Only Torc's view lists all nodes. */
    if (connection != NULL && topology->kind == TOPOLOGY_TORC &&
        topology_is_down(topology, &connection->node->endpoint)) {
        connection = NULL;
    }
    if (connection != NULL) {
        prepare(handle, connection, now_ms); /* it may find the connection closed */
    }
    if (connection == NULL || connection->watch == NULL) {
        engine_fail(handle, call, TORC_ESTALE, NULL,
                    "not executed: its keys are no longer watched");
        return;
    }
    connection->watch = NULL;
    enqueue_on(handle, connection, call, now_ms);
}

/* Handles a call that does not simply go to the node of its slot. False: it is no such call. */
static bool dispatch_special(struct torc *handle, struct call *call)
{
    const bool is_cluster = handle->routing.topology->kind == TOPOLOGY_CLUSTER;
    if (is_cluster && call->command_count > 0 && call->route.crosses_slots) {
        engine_fail(handle, call, TORC_EUNSUPPORTED, NULL,
                    "not executed: only Torc has transactions with keys in several slots");
    } else if (is_cluster && call->route.merge != MERGE_NONE) {
        fan_out(handle, call);
    } else if (call->watch != NULL) {
        dispatch_watched(handle, call);
    } else {
        return false;
    }
    return true;
}

static bool has_topology(const struct torc *handle)
{
    return handle->routing.topology != NULL && !handle->discovery.is_inherited;
}

void dispatch(struct torc *handle, struct call *call)
{
    int error;
    assert(call->place == CALL_NOWHERE);
    call->asking = false;
    call->skip_asking_reply = false;
    call->near_source = NULL;
    if (call->target == NULL && !has_topology(handle)) {
        if (call->optional && handle->routing.topology == NULL &&
            outage_refuses(handle, call, NULL)) {
            return;
        }
        call->place = CALL_UNROUTED;
        call_list_append(&handle->unrouted, call);
        discovery_start(handle);
        return;
    }
    /* A reply may come before the send has returned. A retry would rewrite that send's prefix. */
    if (TORC_UNLIKELY(call->pins > 0) && call->request_id != 0) {
        outcome_postpone(handle, call);
        return;
    }
    if (call->awaits_topology) {
        engine_complete(handle, call);
        return;
    }
    if (call->target == NULL && !call->routed && find_route(handle, call) != TORC_OK) {
        engine_fail(handle, call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
        return;
    }
    if (call->target == NULL && dispatch_special(handle, call)) {
        return;
    }
    struct node *node = find_node(handle, call, &error);
    if (TORC_UNLIKELY(call->optional) && (node != NULL || error != TORC_ENOMEM) &&
        outage_refuses(handle, call, node)) {
        return;
    }
    if (node == NULL && error == TORC_ENOMEM) {
        engine_fail(handle, call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
    } else if (node == NULL) {
        outcome_no_owner(handle, call);
    } else if (node->breaker.state != BREAKER_CLOSED && call->target == NULL &&
               !call->ignores_breaker &&
               !breaker_allows(&node->breaker, clock_now_ms(), handle->options.breaker_open_ms)) {
        outcome_breaker_open(handle, call, node);
    } else if (call->is_quick && quick_lane_is_paused(handle, node, call)) {
        quick_lane_leave(handle, call);
    } else {
        enqueue(handle, node, call);
    }
}

void dispatch_in_order(struct torc *handle, struct call *call)
{
    if (call->target != NULL || call->awaits_topology || !has_topology(handle)) {
        dispatch(handle, call);
    } else if (!call->routed && find_route(handle, call) != TORC_OK) {
        engine_fail(handle, call, TORC_ENOMEM, NULL, torc_strerror(TORC_ENOMEM));
    } else if (call->origin == NULL) {
        call->is_quick = quick_lane_suits(handle, call);
        dispatch(handle, call);
    } else if (!group_order_defer(handle, call) && !read_order_defer(handle, call) &&
               !slot_order_defer(handle, call)) {
        dispatch(handle, call);
    }
}
