#include "node/index/vectors/graph_search.h"

#include "base/error.h"
#include "node/index/vectors/vector_set.h"

#include <math.h>

/* So many sketches are on their way from memory while one sketch is compared. */
#define PREFETCH_AHEAD 2
/* A vertex lies anywhere in memory, so a visit begins with a cache miss. */
#define VISIT_STEPS 4

struct walk {
    const struct vector_space *space;
    const struct graph_search *search;
    struct vector_set seen;
    /* The vertices whose links are yet to be followed. Their distances are negated, so that the
     * nearest is on top. */
    struct near_heap frontier;
    struct near_heap *found;
    uint64_t steps; /* of work, done but not yet spent */
};

/* Measures the vertices in `batch`, and keeps those that are nearer than `limit`. Returns how many.
 */
static size_t keep_nearer(struct walk *walk, struct near_vector *batch, size_t count, double limit)
{
    const struct vector_space *space = walk->space;
    const struct stored_vector *query = walk->search->query;
    size_t possible = 0;
    size_t prefetched = 0;
    for (size_t i = 0; i < count; i++) {
        for (; prefetched < count && prefetched <= i + PREFETCH_AHEAD; prefetched++) {
            stored_vector_prefetch_sketch(space, batch[prefetched].vector);
        }
        if (limit == INFINITY ||
            stored_vector_bounds(space, query, batch[i].vector).least < limit) {
            __builtin_prefetch(batch[i].vector->components);
            batch[possible++] = batch[i];
        }
    }
    size_t kept = 0;
    for (size_t i = 0; i < possible; i++) {
        if (i + 1 < possible) {
            stored_vector_prefetch_components(space, batch[i + 1].vector);
        }
        batch[i].distance = stored_vector_distance(space, query, batch[i].vector);
        if (batch[i].distance < limit) {
            batch[kept++] = batch[i];
        }
    }
    walk->steps += count * (VISIT_STEPS + space->bounds_steps) + possible * space->distance_steps;
    return kept;
}

/* Follows links in an upper layer for as long as they lead nearer to the query. */
static struct near_vector approach(struct walk *walk, struct near_vector at, unsigned layer)
{
    struct near_vector batch[GRAPH_LINKS_MAX];
    for (;;) {
        const struct links *links = graph_links(at.vector, layer);
        for (size_t i = 0; i < links->out_count; i++) {
            batch[i] = links->out[i];
        }
        const size_t count = keep_nearer(walk, batch, links->out_count, at.distance);
        if (count == 0) {
            return at;
        }
        for (size_t i = 0; i < count; i++) {
            at = batch[i].distance < at.distance ? batch[i] : at;
        }
    }
}

static bool is_admitted(struct walk *walk, const struct stored_vector *vertex)
{
    const struct graph_search *search = walk->search;
    if (search->admits == NULL) {
        return true;
    }
    const struct stored_vector *twin = vertex;
    do {
        walk->steps++;
        if (search->admits(search->context, twin->entry)) {
            return true;
        }
        twin = twin->next_twin;
    } while (twin != vertex);
    return false;
}

/* Only a vertex that is nearer than this distance can still be found. */
static double limit_of(const struct walk *walk)
{
    return walk->found->count < walk->search->width ? INFINITY : walk->found->items[0].distance;
}

static int reach(struct walk *walk, struct near_vector vertex)
{
    __builtin_prefetch(graph_links(vertex.vector, walk->search->layer)->out);
    const int error = near_heap_offer(
        &walk->frontier, (struct near_vector){-vertex.distance, vertex.vector}, SIZE_MAX);
    return error != 0 || !is_admitted(walk, vertex.vector)
               ? error
               : near_heap_offer(walk->found, vertex, walk->search->width);
}

static int follow_links(struct walk *walk, const struct links *links)
{
    int error = vector_set_reserve(&walk->seen, links->out_count);
    if (error != 0) {
        return error;
    }
    struct near_vector batch[GRAPH_LINKS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < links->out_count; i++) {
        if (vector_set_add(&walk->seen, links->out[i].vector)) {
            __builtin_prefetch(links->out[i].vector);
            batch[count++] = links->out[i];
        }
    }
    count = keep_nearer(walk, batch, count, limit_of(walk));
    for (size_t i = 0; i < count && error == 0; i++) {
        error = batch[i].distance < limit_of(walk) ? reach(walk, batch[i]) : 0;
    }
    return error;
}

/* The paper's algorithm 2. */
static int search_layer(struct walk *walk, struct near_vector start)
{
    const struct graph_search *search = walk->search;
    int error = vector_set_reserve(&walk->seen, 1);
    if (error != 0) {
        return error;
    }
    vector_set_add(&walk->seen, start.vector);
    error = reach(walk, start);
    while (error == 0 && walk->frontier.count > 0) {
        const struct near_vector nearest = near_heap_pop(&walk->frontier);
        if (-nearest.distance > limit_of(walk)) {
            break;
        }
        if (walk->seen.count > search->visits_max) {
            return TORC_EAGAIN;
        }
        error = follow_links(walk, graph_links(nearest.vector, search->layer));
        if (!meter_spend(search->meter, walk->steps + 1)) {
            return TORC_ETOOBIG;
        }
        walk->steps = 0;
    }
    return error;
}

/* The paper's algorithm 5. */
int graph_search(const struct graph *graph, const struct graph_search *search,
                 struct near_heap *found)
{
    struct near_vector at = {.vector = graph_start(graph)};
    if (at.vector == NULL || at.vector->top_layer < search->layer) {
        return 0;
    }
    struct walk walk = {.space = graph->space, .search = search, .found = found};
    at.distance = stored_vector_distance(graph->space, search->query, at.vector);
    for (unsigned layer = at.vector->top_layer; layer > search->layer; layer--) {
        at = approach(&walk, at, layer);
    }
    const int error = search_layer(&walk, at);
    vector_set_deinit(&walk.seen);
    near_heap_deinit(&walk.frontier);
    return error;
}
