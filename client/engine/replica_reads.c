#include "client/engine/replica_reads.h"

#include "client/engine/clock.h"

#include <string.h>

/* Copies that may be asked, as places in the owner set. */
struct candidates {
    uint16_t places[COPIES_MAX];
    size_t count;
};

bool replica_reads_allowed(const struct torc *handle, const struct call *call)
{
    const enum torc_read_from from =
        call->read_from == TORC_READ_DEFAULT ? handle->options.read_from : call->read_from;
    return from > TORC_READ_PRIMARY && call->route.readonly && call_slot(call) != REQUEST_NO_SLOT &&
           call->target == NULL && !call->route.needs_client_port;
}

/* The node that holds one copy of the slot; NULL if memory runs out. For TORC_READ_IN_SYNC a
 * replica is reached at its client port, where it forwards reads that it cannot answer
 * linearizably. Otherwise a replica is reached by READONLY connections. */
static struct node *node_at(struct torc *handle, enum torc_read_from from,
                            const struct topology_set *set, uint16_t place)
{
    const size_t index = set->nodes[place];
    if (from == TORC_READ_IN_SYNC && place > 0) {
        return nodes_get(&handle->nodes, &handle->routing.topology->nodes[index].any,
                         handle->options.connections_per_node);
    }
    const struct endpoint *endpoint = &handle->routing.topology->nodes[index].direct;
    struct node **cache =
        place == 0 ? &handle->primary_nodes[index] : &handle->replica_nodes[index];
    if (*cache == NULL) {
        const size_t connections = handle->options.connections_per_node;
        *cache = place == 0 ? nodes_get(&handle->nodes, endpoint, connections)
                            : nodes_get_for(&handle->nodes, endpoint, NODE_REPLICA, connections);
    }
    return *cache;
}

static bool is_wanted(const struct torc *handle, enum torc_read_from from,
                      const struct topology_set *set, uint16_t place)
{
    switch (from) {
    case TORC_READ_REPLICA: return place > 0;
    case TORC_READ_NEAREST:
        return strcmp(handle->routing.topology->nodes[set->nodes[place]].zone,
                      handle->options.zone) == 0;
    default: return true;
    }
}

/* The copies that `among` selects, except on nodes whose circuit breaker is open. */
static struct candidates collect(struct torc *handle, enum torc_read_from from,
                                 enum torc_read_from among, const struct topology_set *set)
{
    struct candidates candidates = {.count = 0};
    const uint64_t now_ms = clock_now_ms();
    for (uint16_t place = 0; place < set->count; place++) {
        const struct node *node =
            is_wanted(handle, among, set, place) ? node_at(handle, from, set, place) : NULL;
        if (node != NULL && !breaker_is_open(&node->breaker, now_ms)) {
            candidates.places[candidates.count++] = place;
        }
    }
    return candidates;
}

struct node *replica_reads_choose(struct torc *handle, struct call *call)
{
    const enum torc_read_from from =
        call->read_from == TORC_READ_DEFAULT ? handle->options.read_from : call->read_from;
    const struct topology_set *set = topology_owners(handle->routing.topology, call_slot(call));
    /* After a failed or redirected attempt the primary is asked. So it is where MOVED has named an
     * owner, because its replicas are not known. */
    if (set == NULL || set->count < 2 || call->retried || call->maybe_executed ||
        (handle->routing.exception_count > 0 &&
         routing_exception(&handle->routing, call_slot(call)) != NULL)) {
        return NULL;
    }
    const bool is_in_sync = from == TORC_READ_IN_SYNC;
    if (is_in_sync && handle->routing.topology->kind != TOPOLOGY_TORC) {
        return NULL;
    }
    const bool prefers_zone = is_in_sync && handle->options.has_zone;
    struct candidates candidates =
        collect(handle, from, prefers_zone ? TORC_READ_NEAREST : from, set);
    if (candidates.count == 0 && prefers_zone) {
        candidates = collect(handle, from, from, set);
    }
    if (candidates.count == 0) {
        return NULL;
    }
    /* A read keeps its turn when it leaves the quick lane: a replica begins to answer in-sync reads
     * only after it has forwarded one. */
    if (call->replica_turn == 0) {
        call->replica_turn = ++handle->next_replica;
    }
    const size_t turn = call->replica_turn - 1;
    struct node *best = node_at(handle, from, set, candidates.places[turn % candidates.count]);
    for (size_t i = 1; i < candidates.count && from == TORC_READ_LEAST_OUTSTANDING; i++) {
        struct node *node =
            node_at(handle, from, set, candidates.places[(turn + i) % candidates.count]);
        best = node->outstanding < best->outstanding ? node : best;
    }
    return best;
}
