/* The search for the vertices of an HNSW graph that are nearest to a query. Pure; changes nothing.
 */
#ifndef TORC_NODE_INDEX_VECTORS_GRAPH_SEARCH_H
#define TORC_NODE_INDEX_VECTORS_GRAPH_SEARCH_H

#include "base/attributes.h"
#include "base/meter.h"
#include "node/index/vectors/graph.h"
#include "node/index/vectors/near_heap.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct graph_search {
    const struct stored_vector *query;
    unsigned layer;
    size_t width;      /* how many vertices are wanted: the paper's ef */
    size_t visits_max; /* the search gives up when it has seen more vertices */
    /* A vertex is found only if the entry of one of its twins is admitted. The search passes
     * through the other vertices. NULL admits all. */
    bool (*admits)(const void *context, uint32_t entry);
    const void *context;
    struct meter *meter;
};

/* Fills the empty heap `found`. TORC_EAGAIN if the search gave up; TORC_ETOOBIG if the work was
 * refused; TORC_ENOMEM. */
TORC_MUST_USE int graph_search(const struct graph *graph, const struct graph_search *search,
                               struct near_heap *found);

#endif
