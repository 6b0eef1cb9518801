#include "node/index/vectors/graph.h"

#include "base/error.h"
#include "base/linked_list.h"
#include "node/index/vectors/counted.h"
#include "node/index/vectors/graph_search.h"
#include "node/index/vectors/near_heap.h"

#include <assert.h>
#include <string.h>

/* An array of links grows by so many items, and shrinks when twice as many are unused. */
#define CAPACITY_STEP 4
/* Removing a vertex takes time in proportion to the links that lead to it, and to the links that
 * may replace them. These two limits bound that time. */
#define IN_LINKS_MAX(m) (128 + 4 * (m))
#define REPLACEMENTS_MAX 32

/* -------------------------------------------------------------------------------- links */

static size_t out_links_max(const struct graph *graph, unsigned layer)
{
    return (layer == 0 ? 2 : 1) * (size_t)graph->space->options.m;
}

/* Fits the array's capacity to `count` items. Without memory both stay as they are. */
static void *fit(struct graph *graph, void *items, size_t item_size, size_t count,
                 uint16_t *capacity)
{
    if (count <= *capacity && *capacity - count < (size_t)2 * CAPACITY_STEP) {
        return items;
    }
    const size_t fitting = (count / CAPACITY_STEP + 1) * CAPACITY_STEP;
    void *moved = counted_reallocate(&graph->memory, items, fitting * item_size);
    if (moved == NULL) {
        return items;
    }
    *capacity = (uint16_t)fitting;
    return moved;
}

static bool fit_out(struct graph *graph, struct links *links, size_t count)
{
    links->out = fit(graph, links->out, sizeof *links->out, count, &links->out_capacity);
    return count <= links->out_capacity;
}

static bool fit_in(struct graph *graph, struct links *links, size_t count)
{
    links->in = fit(graph, links->in, sizeof *links->in, count, &links->in_capacity);
    return count <= links->in_capacity;
}

/* The index of the link to `to`; out_count if there is none. */
static size_t find_out(const struct links *links, const struct stored_vector *to)
{
    size_t index = 0;
    while (index < links->out_count && links->out[index].vector != to) {
        index++;
    }
    return index;
}

static size_t find_in(const struct links *links, const struct stored_vector *from)
{
    size_t index = 0;
    while (index < links->in_count && links->in[index] != from) {
        index++;
    }
    return index;
}

static void remove_link(struct graph *graph, unsigned layer, struct stored_vector *from,
                        struct stored_vector *to)
{
    struct links *source = graph_links(from, layer);
    struct links *target = graph_links(to, layer);
    const size_t out = find_out(source, to);
    const size_t in = find_in(target, from);
    assert(out < source->out_count);
    assert(in < target->in_count);
    source->out_count--;
    memmove(&source->out[out], &source->out[out + 1],
            (source->out_count - out) * sizeof *source->out);
    target->in[in] = target->in[--target->in_count];
    fit_out(graph, source, source->out_count);
    fit_in(graph, target, target->in_count);
}

/* Of the links to a vertex, searches use least the link from the vertex that is hardest to reach.
 */
static void remove_least_used_link(struct graph *graph, unsigned layer, struct stored_vector *to)
{
    const struct links *links = graph_links(to, layer);
    struct stored_vector *from = links->in[0];
    for (size_t i = 1; i < links->in_count; i++) {
        if (graph_links(links->in[i], layer)->in_count < graph_links(from, layer)->in_count) {
            from = links->in[i];
        }
    }
    remove_link(graph, layer, from, to);
}

/* There is no such link yet. */
static void add_link(struct graph *graph, unsigned layer, struct stored_vector *from,
                     struct near_vector to)
{
    struct links *source = graph_links(from, layer);
    struct links *target = graph_links(to.vector, layer);
    assert(from != to.vector);
    assert(source->out_count <= out_links_max(graph, layer));
    if (target->in_count == IN_LINKS_MAX(graph->space->options.m)) {
        remove_least_used_link(graph, layer, to.vector);
    }
    if (!fit_out(graph, source, source->out_count + 1U) ||
        !fit_in(graph, target, target->in_count + 1U)) {
        graph->lost_link = true;
        return;
    }
    size_t at = source->out_count++;
    for (; at > 0 && source->out[at - 1].distance > to.distance; at--) {
        source->out[at] = source->out[at - 1];
    }
    source->out[at] = to;
    target->in[target->in_count++] = from;
}

/* ----------------------------------------------------------------------- choosing links */

static bool is_nearer(const struct graph *graph, const struct stored_vector *a,
                      const struct stored_vector *b, double distance)
{
    const struct distance_bounds bounds = stored_vector_bounds(graph->space, a, b);
    return bounds.most < distance ||
           (bounds.least < distance && stored_vector_distance(graph->space, a, b) < distance);
}

/* With IP a long vector can be nearer to the target than the target is to itself. A search has no
 * reason to go on from there to the target. */
static bool outshines(const struct graph *graph, const struct stored_vector *other,
                      const struct stored_vector *target)
{
    return graph->space->options.metric == VECTOR_IP &&
           is_nearer(graph, other, target, stored_vector_distance(graph->space, target, target));
}

/* The heuristic of the paper's algorithm 4: a link is of no use if a shorter link leads nearer to
 * its target. `shorter` is sorted. */
static bool is_redundant(const struct graph *graph, const struct near_vector *shorter, size_t count,
                         struct near_vector link)
{
    for (size_t i = 0; i < count && shorter[i].distance <= link.distance; i++) {
        if (is_nearer(graph, shorter[i].vector, link.vector, link.distance) &&
            !outshines(graph, shorter[i].vector, link.vector)) {
            return true;
        }
    }
    return false;
}

/* If no link leads to the vertex, its nearest neighbour with room gets such a link. */
static void keep_reachable(struct graph *graph, unsigned layer, struct stored_vector *vertex)
{
    const struct links *links = graph_links(vertex, layer);
    for (size_t i = 0; i < links->out_count && links->in_count == 0; i++) {
        const struct near_vector neighbour = links->out[i];
        if (graph_links(neighbour.vector, layer)->out_count < out_links_max(graph, layer)) {
            add_link(graph, layer, neighbour.vector,
                     (struct near_vector){neighbour.distance, vertex});
        }
    }
}

/* If the vertex has too many links, removes those that are redundant, or else the longest. */
static void prune(struct graph *graph, unsigned layer, struct stored_vector *vertex)
{
    const struct links *links = graph_links(vertex, layer);
    const size_t count_max = out_links_max(graph, layer);
    if (links->out_count <= count_max) {
        return;
    }
    struct stored_vector *dropped[GRAPH_LINKS_MAX];
    size_t dropped_count = 0;
    for (size_t kept = 0; kept < links->out_count;) {
        const struct near_vector link = links->out[kept];
        if (kept < count_max && !is_redundant(graph, links->out, kept, link)) {
            kept++;
        } else {
            dropped[dropped_count++] = link.vector;
            remove_link(graph, layer, vertex, link.vector);
        }
    }
    for (size_t i = 0; i < dropped_count; i++) {
        keep_reachable(graph, layer, dropped[i]);
    }
}

/* Adds the link unless it exists. */
static void offer_link(struct graph *graph, unsigned layer, struct stored_vector *from,
                       struct near_vector to)
{
    const struct links *links = graph_links(from, layer);
    if (find_out(links, to.vector) == links->out_count) {
        add_link(graph, layer, from, to);
        prune(graph, layer, from);
    }
}

/* ------------------------------------------------------------------------------- adding */

void graph_init(struct graph *graph, const struct vector_space *space, uint64_t seed)
{
    assert(space->options.m >= VECTOR_M_MIN);
    assert(space->options.m <= VECTOR_M_MAX);
    *graph = (struct graph){.space = space};
    prng_init(&graph->prng, seed);
}

/* The candidates for the links of `vector` in a layer, the nearest first. */
static int find_candidates(const struct graph *graph, const struct stored_vector *vector,
                           unsigned layer, struct near_heap *candidates)
{
    const struct vector_options *options = &graph->space->options;
    const struct graph_search search = {
        .query = vector,
        .layer = layer,
        .width = options->ef_construction > options->m ? options->ef_construction : options->m,
        .visits_max = SIZE_MAX,
        .meter = &METER_UNLIMITED,
    };
    const int error = graph_search(graph, &search, candidates);
    near_heap_sort(candidates);
    return error;
}

/* False if no candidate equals the vector. */
static bool join_twin(const struct graph *graph, struct stored_vector *vector,
                      const struct near_heap *candidates)
{
    const double own_distance = stored_vector_distance(graph->space, vector, vector);
    for (size_t i = 0; i < candidates->count; i++) {
        struct stored_vector *twin = candidates->items[i].vector;
        if (candidates->items[i].distance == own_distance &&
            memcmp(twin->components, vector->components, graph->space->components_size) == 0) {
            vector->previous_twin = twin;
            vector->next_twin = twin->next_twin;
            twin->next_twin->previous_twin = vector;
            twin->next_twin = vector;
            return true;
        }
    }
    return false;
}

/* Overwrites the candidates. */
static void connect(struct graph *graph, unsigned layer, struct stored_vector *vertex,
                    struct near_heap *candidates)
{
    struct near_vector *chosen = candidates->items;
    size_t count = 0;
    for (size_t i = 0; i < candidates->count && count < graph->space->options.m; i++) {
        if (!is_redundant(graph, chosen, count, candidates->items[i])) {
            chosen[count++] = candidates->items[i];
            add_link(graph, layer, vertex, candidates->items[i]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        offer_link(graph, layer, chosen[i].vector,
                   (struct near_vector){chosen[i].distance, vertex});
    }
}

/* The paper's algorithm 1. All layers are searched before any link leads to the new vertex. */
static int add_vertex(struct graph *graph, struct stored_vector *vector,
                      struct near_heap *candidates)
{
    unsigned top = 0;
    while (top + 1 < GRAPH_LAYERS_MAX && prng_below(&graph->prng, graph->space->options.m) == 0) {
        top++;
        const int error = find_candidates(graph, vector, top, &candidates[top]);
        if (error != 0) {
            return error;
        }
    }
    if (top > 0) {
        vector->upper = counted_allocate(&graph->memory, top * sizeof *vector->upper);
        if (vector->upper == NULL) {
            return TORC_ENOMEM;
        }
    }
    vector->is_vertex = true;
    vector->top_layer = (uint8_t)top;
    vector->next_twin = vector->previous_twin = vector;
    LIST_APPEND(graph->vertices[top], vector, next_vertex, previous_vertex);

    graph->lost_link = false;
    for (unsigned layer = 0; layer <= top; layer++) {
        connect(graph, layer, vector, &candidates[layer]);
    }
    if (graph->lost_link) { /* searches might never find the vertex */
        graph_remove(graph, vector);
        return TORC_ENOMEM;
    }
    return 0;
}

int graph_add(struct graph *graph, struct stored_vector *vector)
{
    struct near_heap candidates[GRAPH_LAYERS_MAX] = {{0}};
    int error = find_candidates(graph, vector, 0, &candidates[0]);
    if (error == 0 && !join_twin(graph, vector, &candidates[0])) {
        error = add_vertex(graph, vector, candidates);
    }
    for (size_t layer = 0; layer < GRAPH_LAYERS_MAX; layer++) {
        near_heap_deinit(&candidates[layer]);
    }
    return error;
}

/* ----------------------------------------------------------------------------- removing */

/* The vertex has lost a link, by which searches went on to the `targets`. It gets links to those
 * targets that none of its other links leads towards. */
static void mend(struct graph *graph, unsigned layer, struct stored_vector *vertex,
                 struct stored_vector *const *targets, size_t target_count)
{
    const struct links *links = graph_links(vertex, layer);
    struct near_vector candidates[REPLACEMENTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < target_count && count < REPLACEMENTS_MAX; i++) {
        if (targets[i] == vertex || find_out(links, targets[i]) < links->out_count) {
            continue;
        }
        const double distance = stored_vector_distance(graph->space, vertex, targets[i]);
        size_t at = count++;
        for (; at > 0 && candidates[at - 1].distance > distance; at--) {
            candidates[at] = candidates[at - 1];
        }
        candidates[at] = (struct near_vector){distance, targets[i]};
    }
    for (size_t i = 0; i < count && links->out_count < out_links_max(graph, layer); i++) {
        if (!is_redundant(graph, links->out, links->out_count, candidates[i])) {
            add_link(graph, layer, vertex, candidates[i]);
        }
    }
}

static void disconnect(struct graph *graph, unsigned layer, struct stored_vector *vertex)
{
    const struct links *links = graph_links(vertex, layer);
    struct stored_vector *targets[GRAPH_LINKS_MAX];
    const size_t target_count = links->out_count;
    for (size_t i = 0; i < target_count; i++) {
        targets[i] = links->out[0].vector;
        remove_link(graph, layer, vertex, targets[i]);
    }
    while (links->in_count > 0) {
        struct stored_vector *source = links->in[0];
        remove_link(graph, layer, source, vertex);
        mend(graph, layer, source, targets, target_count);
    }
    for (size_t i = 0; i < target_count; i++) {
        keep_reachable(graph, layer, targets[i]);
    }
}

static void release_links(struct graph *graph, struct stored_vector *vertex)
{
    for (unsigned layer = 0; layer <= vertex->top_layer; layer++) {
        counted_release(&graph->memory, graph_links(vertex, layer)->out);
        counted_release(&graph->memory, graph_links(vertex, layer)->in);
    }
    counted_release(&graph->memory, vertex->upper);
}

/* A twin or a copy of the vertex takes its place. */
static void hand_over(struct graph *graph, struct stored_vector *vertex, struct stored_vector *twin)
{
    twin->is_vertex = true;
    twin->top_layer = vertex->top_layer;
    twin->lowest = vertex->lowest;
    twin->upper = vertex->upper;
    LIST_REMOVE(graph->vertices[vertex->top_layer], vertex, next_vertex, previous_vertex);
    LIST_APPEND(graph->vertices[twin->top_layer], twin, next_vertex, previous_vertex);
    for (unsigned layer = 0; layer <= twin->top_layer; layer++) {
        const struct links *links = graph_links(twin, layer);
        for (size_t i = 0; i < links->out_count; i++) {
            struct links *target = graph_links(links->out[i].vector, layer);
            target->in[find_in(target, vertex)] = twin;
        }
        for (size_t i = 0; i < links->in_count; i++) {
            struct links *source = graph_links(links->in[i], layer);
            source->out[find_out(source, vertex)].vector = twin;
        }
    }
}

void graph_remove(struct graph *graph, struct stored_vector *vector)
{
    struct stored_vector *twin = vector->next_twin;
    twin->previous_twin = vector->previous_twin;
    vector->previous_twin->next_twin = twin;
    if (!vector->is_vertex) {
        return;
    }
    if (twin != vector) {
        hand_over(graph, vector, twin);
        return;
    }
    for (unsigned layer = 0; layer <= vector->top_layer; layer++) {
        disconnect(graph, layer, vector);
    }
    graph_forget(graph, vector);
}

void graph_forget(struct graph *graph, struct stored_vector *vector)
{
    if (vector->is_vertex) {
        LIST_REMOVE(graph->vertices[vector->top_layer], vector, next_vertex, previous_vertex);
        release_links(graph, vector);
    }
}

void graph_deinit(struct graph *graph)
{
    for (size_t layer = 0; layer < GRAPH_LAYERS_MAX; layer++) {
        for (struct stored_vector *at = graph->vertices[layer]; at != NULL; at = at->next_vertex) {
            release_links(graph, at);
        }
    }
    assert(graph->memory == 0);
}

/* ------------------------------------------------------------------------------- moving */

void graph_replace(struct graph *graph, struct stored_vector *vector, struct stored_vector *copy)
{
    const bool is_alone = vector->next_twin == vector;
    copy->next_twin = is_alone ? copy : vector->next_twin;
    copy->previous_twin = is_alone ? copy : vector->previous_twin;
    copy->next_twin->previous_twin = copy;
    copy->previous_twin->next_twin = copy;
    if (vector->is_vertex) {
        hand_over(graph, vector, copy);
    }
}

void graph_compact(struct graph *graph, struct stored_vector *vector, size_t *moved)
{
    if (!vector->is_vertex) {
        return;
    }
    vector->upper = counted_compact(&graph->memory, vector->upper, moved);
    for (unsigned layer = 0; layer <= vector->top_layer; layer++) {
        struct links *links = graph_links(vector, layer);
        links->out = counted_compact(&graph->memory, links->out, moved);
        links->in = counted_compact(&graph->memory, links->in, moved);
    }
}
