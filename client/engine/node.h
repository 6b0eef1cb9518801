/*
 * One node as the handle uses it: an endpoint, its connections, and its circuit breaker. Under the
 * handle's lock; only the leader frees it.
 */
#ifndef TORC_CLIENT_ENGINE_NODE_H
#define TORC_CLIENT_ENGINE_NODE_H

#include "client/engine/address_race.h"
#include "client/engine/outage.h"
#include "client/rules/breaker.h"
#include "client/rules/endpoint.h"

#include <stddef.h>

struct connection;
struct tracking;

/* What the connections are for. An endpoint may have one struct node for each use. */
enum node_use {
    NODE_SHARED,     /* calls of all threads, one after the other, in two lanes: quick_lane.h */
    NODE_REPLICA,    /* the same, to read from it as a replica: READONLY */
    NODE_DEDICATED,  /* each for one call at a time that may wait at the server */
    NODE_SUBSCRIBER, /* each for one subscription */
    NODE_TOPOLOGY,   /* for questions about the cluster, which wait behind no call */
    NODE_PROBE,      /* for reads that show whether it serves: see outage.h */
    NODE_SEED,       /* each to ask another address of a seed's name */
    NODE_TRACKED,    /* shared; reads for the near cache, whose changes the node reports */
};

struct node {
    struct endpoint endpoint;
    enum node_use use;
    struct breaker breaker;
    struct outage outage;            /* of the endpoint; in its shared node only */
    struct address_hint hint;        /* the same */
    struct connection **connections; /* owned */
    size_t connection_count;
    size_t lane_size;      /* connections of a lane; those of the quick lane follow the others */
    uint64_t quick_due_ms; /* until then its quick lane is not tried; 0 = no pause */
    size_t outstanding;    /* calls on its connections */
    struct tracking *tracking; /* of its endpoint; borrowed; NULL until it is needed */
};

struct nodes {
    struct node **items; /* sorted by endpoint and use; owned */
    size_t count;
    size_t capacity;
};

/* The shared node of that endpoint; created with so many closed connections in each lane if there
 * is none. NULL without memory. */
struct node *nodes_get(struct nodes *nodes, const struct endpoint *endpoint, size_t connections);
/* The same for another use. */
struct node *nodes_get_for(struct nodes *nodes, const struct endpoint *endpoint, enum node_use use,
                           size_t connections);
/* The shared node of that endpoint. NULL: there is none. */
struct node *nodes_find(const struct nodes *nodes, const struct endpoint *endpoint);
/* The connection for a call of the slot. Only a shared node has a quick lane. */
static inline struct connection *node_connection(const struct node *node, size_t slot,
                                                 bool is_quick)
{
    const size_t first = is_quick && node->use == NODE_SHARED ? node->lane_size : 0;
    return node->connections[node->lane_size == 1 ? first : first + slot % node->lane_size];
}
/* Destroys the nodes for which keep() is false; these must be unused. */
typedef bool nodes_keep(const void *context, const struct node *node);
void nodes_trim(struct nodes *nodes, nodes_keep *keep, const void *context);
/* Closes and frees all. */
void nodes_deinit(struct nodes *nodes);

#endif
