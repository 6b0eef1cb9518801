/*
 * The graph of an HNSW index: Malkov and Yashunin, "Efficient and robust approximate nearest
 * neighbor search using Hierarchical Navigable Small World graphs" (2018).
 *
 *      layer 2    a ───────────────── f          Each layer has one in M of the vertices below it.
 *      layer 1    a ───── c ───────── f          A search walks towards its query in each layer,
 *      layer 0    a ─ b ─ c ─ d ─ e ─ f          and goes down where it gets no nearer.
 *
 * Two things are added to the paper:
 * - A vertex also knows the links that lead to it. So it can be taken out and freed at once, and
 *   its neighbours get new links.
 * - Equal vectors are twins in a ring, and only one of them is a vertex. As vertices they would
 *   link only to each other, and trap a search.
 *
 * The graph borrows its vectors. Pure; any number of threads may search while none changes it.
 */
#ifndef TORC_NODE_INDEX_VECTORS_GRAPH_H
#define TORC_NODE_INDEX_VECTORS_GRAPH_H

#include "base/attributes.h"
#include "base/prng.h"
#include "node/index/vectors/stored_vector.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GRAPH_LAYERS_MAX 24
/* While a vertex is pruned, it has one link too many. */
#define GRAPH_LINKS_MAX (2 * VECTOR_M_MAX + 1)

struct graph {
    const struct vector_space *space;
    /* The vertices by their top layer. A search begins at the first of the highest. */
    struct stored_vector *vertices[GRAPH_LAYERS_MAX];
    struct prng prng;
    size_t memory;  /* of the links */
    bool lost_link; /* for lack of memory, since the last addition began */
};

/* `space` is borrowed until graph_deinit(), which needs the vectors too. */
void graph_init(struct graph *graph, const struct vector_space *space, uint64_t seed);
void graph_deinit(struct graph *graph);

/* `vector` is new, and is borrowed until graph_remove(). 0 or TORC_ENOMEM. */
TORC_MUST_USE int graph_add(struct graph *graph, struct stored_vector *vector);
/* Without memory for new links, the neighbours do without them. */
void graph_remove(struct graph *graph, struct stored_vector *vector);
/* Frees the vector's links, if it has any, and leaves dangling the links that lead to it.
 * Afterwards only this function and graph_deinit() may be called. */
void graph_forget(struct graph *graph, struct stored_vector *vector);

/* `copy` has the bytes of the vector's struct, and takes its place in the graph. */
void graph_replace(struct graph *graph, struct stored_vector *vector, struct stored_vector *copy);
/* Moves the vector's arrays of links out of nearly empty pages: see counted_compact. */
void graph_compact(struct graph *graph, struct stored_vector *vector, size_t *moved);

/* NULL if the graph is empty. */
static inline struct stored_vector *graph_start(const struct graph *graph)
{
    for (size_t layer = GRAPH_LAYERS_MAX; layer-- > 0;) {
        if (graph->vertices[layer] != NULL) {
            return graph->vertices[layer];
        }
    }
    return NULL;
}

/* `layer` is at most the top layer of the vertex. */
static inline struct links *graph_links(struct stored_vector *vertex, unsigned layer)
{
    return layer == 0 ? &vertex->lowest : &vertex->upper[layer - 1];
}

#endif
