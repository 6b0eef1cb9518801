/* Runs a plan: finds the matches of a query, keeps the best, and copies them out as hits. */
#include "node/index/entries/index.h"
#include "node/index/entries/match.h"
#include "node/index/entries/search_plan.h"
#include "node/index/vectors/vector_index.h"

#include <math.h>
#include <stdlib.h>

#define PREFETCH_AHEAD 8u   /* candidates */
#define BYTES_PER_STEP 128u /* that are compared */
/* A filter that may pass so many entries, and a quarter of the index, is not listed for a graph. */
#define BROAD_FILTER_MIN 10000u

/* ---- matches ---- */

struct matches {
    struct search_plan *plan;
    const struct query_node *node;
    bool is_exact;
    size_t at;
};

static struct matches matches_of(struct search_plan *plan, const struct query_node *node)
{
    return (struct matches){plan, node, plan_list_candidates(plan, node), 0};
}

/* False at the end, and after a failure. */
static bool next_match(struct matches *matches, struct candidate *out)
{
    struct search_plan *plan = matches->plan;
    const uint32_t *numbers = PLAN_ITEMS(&plan->candidates, uint32_t);
    const size_t count = PLAN_COUNT(&plan->candidates, uint32_t);
    while (matches->at < count && plan_spend(plan, 1)) {
        if (matches->at + PREFETCH_AHEAD < count) {
            const void *ahead = index_entry(plan->index, numbers[matches->at + PREFETCH_AHEAD]);
            __builtin_prefetch(ahead);
            __builtin_prefetch((const void *)((uintptr_t)ahead + CACHE_LINE));
        }
        out->number = numbers[matches->at++];
        out->entry = index_entry(plan->index, out->number);
        if (entry_is_in_scope(out->entry, plan->scope) && !out->entry->has_failed &&
            (matches->is_exact || match_node(plan, matches->node, *out))) {
            return plan->error == 0;
        }
    }
    return false;
}

/* ---- the best matches ---- */

/* A hit that still borrows from its entry. */
struct found {
    struct hit hit;
    uint32_t number;
};

struct finder {
    struct search_plan plan;
    const struct index_search *search;
    /* The vector ranges that yield the query's named distances. NULL for the KNN clause's. */
    const struct query_node *yielding[QUERY_DISTANCES_MAX];
    uint64_t total;
    struct buf best; /* struct found; beyond the limit, a heap with the worst on top */
};

static void find_yielding(struct finder *finder)
{
    const struct buf *ranges = &finder->plan.ranges;
    for (size_t i = 0; i < PLAN_COUNT(ranges, const struct query_node *); i++) {
        const struct query_node *range = PLAN_ITEMS(ranges, const struct query_node *)[i];
        if (range->vector.distance != QUERY_NO_DISTANCE) {
            finder->yielding[range->vector.distance] = range;
        }
    }
}

static double distance_of(const struct finder *finder, const struct found *found, size_t position)
{
    const struct query *query = finder->plan.query;
    const struct query_node *range = finder->yielding[position];
    if (range != NULL) {
        return plan_distance(&finder->plan, range, found->number);
    }
    return query->has_knn && query->knn.distance == position ? found->hit.nearness : NAN;
}

static struct found describe(struct finder *finder, struct candidate match, double nearness)
{
    struct search_plan *plan = &finder->plan;
    const struct index_search *search = finder->search;
    const struct schema *schema = plan->index->schema;
    struct found found = {
        .hit = {.key = entry_name(match.entry),
                .slot = match.entry->slot,
                .score = schema->score,
                .sort.kind = SORT_VALUE_MISSING,
                .nearness = nearness},
        .number = match.number,
    };
    if (search->statistics != NULL && plan->word_count > 0) {
        found.hit.score *= match_score(plan, plan->query->root, match, search->statistics);
    }
    if (search->order.kind == HITS_BY_FIELD) {
        found.hit.sort = entry_sort_value(match.entry, &schema->fields[search->order.position]);
    } else if (search->order.kind == HITS_BY_DISTANCE) {
        const double distance = distance_of(finder, &found, search->order.position);
        if (!isnan(distance)) {
            found.hit.sort = (struct sort_value){.kind = SORT_VALUE_NUMBER, .number = distance};
        }
    }
    return found;
}

static bool is_worse(struct finder *finder, const struct found *a, const struct found *b)
{
    (void)plan_spend(&finder->plan, 1 + (a->hit.key.size + a->hit.sort.text.size) / BYTES_PER_STEP);
    return hit_compare(&finder->search->order, &a->hit, &b->hit) > 0;
}

/* Puts `item` into a heap of `count` items, in place of the item `at`, or further down. */
static void sift_down(struct finder *finder, struct found item, size_t at, size_t count)
{
    struct found *heap = PLAN_ITEMS(&finder->best, struct found);
    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        child += child + 1 < count && is_worse(finder, &heap[child + 1], &heap[child]);
        if (!is_worse(finder, &heap[child], &item)) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = item;
}

static void make_heap(struct finder *finder)
{
    const size_t count = PLAN_COUNT(&finder->best, struct found);
    for (size_t at = count / 2; at-- > 0 && finder->plan.error == 0;) {
        sift_down(finder, PLAN_ITEMS(&finder->best, struct found)[at], at, count);
    }
}

static void find_best(struct finder *finder)
{
    struct search_plan *plan = &finder->plan;
    const size_t limit = finder->search->limit;
    const bool chooses = finder->search->order.kind != HITS_UNORDERED && limit > 0;
    struct matches matches = matches_of(plan, plan->query->root);
    for (struct candidate match; next_match(&matches, &match);) {
        if (++finder->total > limit && !chooses) {
            continue;
        }
        const struct found found = describe(finder, match, 0);
        if (finder->total <= limit) {
            (void)plan_spend(plan, sizeof(found) / METER_STEP_BYTES);
            plan_append(plan, &finder->best, &found, sizeof(found));
            continue;
        }
        if (finder->total - 1 == limit) {
            make_heap(finder);
        }
        if (is_worse(finder, PLAN_ITEMS(&finder->best, struct found), &found)) {
            sift_down(finder, found, 0, limit);
        }
    }
}

/* ---- the nearest matches ---- */

static bool admits_match(void *context, uint32_t number)
{
    struct search_plan *plan = context;
    const struct candidate candidate = {index_entry(plan->index, number), number};
    return entry_is_in_scope(candidate.entry, plan->scope) &&
           match_node(plan, plan->query->root, candidate);
}

static bool precedes_by_key(void *context, uint32_t a, uint32_t b)
{
    const struct index *index = ((const struct search_plan *)context)->index;
    return bytes_compare(entry_name(index_entry(index, a)), entry_name(index_entry(index, b))) < 0;
}

/* A walk through a graph meets few entries. Testing these is cheaper than listing many matches. */
static bool has_broad_filter(const struct search_plan *plan)
{
    const struct query *query = plan->query;
    const uint64_t entries = index_count(plan->index);
    const uint64_t estimate = plan->clauses[query->root->number].estimate;
    return plan->index->schema->fields[query->knn_field].vector.algorithm == VECTOR_HNSW &&
           buf_size(&plan->ranges) == 0 && entries >= BROAD_FILTER_MIN &&
           estimate >= BROAD_FILTER_MIN && estimate >= entries / 4;
}

static void set_filter(struct search_plan *plan, struct vector_search *search)
{
    const struct query_node *root = plan->query->root;
    if (root->kind == QUERY_ALL || root->kind == QUERY_OPTIONAL) {
        if (buf_size(&plan->ranges) == 0) {
            search->admits = plan_admits;
            return;
        }
    } else if (has_broad_filter(plan)) {
        search->admits = admits_match;
        return;
    }
    struct matches matches = matches_of(plan, root);
    uint32_t *numbers = PLAN_ITEMS(&plan->candidates, uint32_t);
    for (struct candidate match; next_match(&matches, &match);) {
        numbers[search->candidate_count++] = match.number; /* behind what next_match still reads */
    }
    search->has_candidates = true;
    search->candidates = numbers;
}

static void find_nearest(struct finder *finder)
{
    struct search_plan *plan = &finder->plan;
    const struct query *query = plan->query;
    struct vector_search search = {
        .vector = query->knn.vector,
        .k = query->knn.k,
        .ef = query->knn.ef,
        .precedes = precedes_by_key,
        .context = plan,
        .meter = plan->meter,
    };
    struct buf neighbours = {0};
    set_filter(plan, &search);
    if (plan->error == 0) {
        plan_note(plan, vector_index_search(plan->index->fields[query->knn_field].vectors, &search,
                                            &neighbours));
    }
    finder->total = PLAN_COUNT(&neighbours, struct vector_neighbour);
    for (size_t i = 0; i < finder->total && plan_spend(plan, 1); i++) {
        const struct vector_neighbour *near = &PLAN_ITEMS(&neighbours, struct vector_neighbour)[i];
        const struct candidate match = {index_entry(plan->index, near->entry), near->entry};
        const struct found found = describe(finder, match, near->distance);
        plan_append(plan, &finder->best, &found, sizeof(found));
    }
    buf_deinit(&neighbours);
}

/* ---- hits ---- */

static struct bytes copy_bytes(struct bytes bytes, char **room)
{
    const struct bytes copy = {*room, bytes.size};
    if (bytes.size > 0) {
        memcpy(*room, bytes.data, bytes.size);
        *room += bytes.size;
    }
    return copy;
}

/* One allocation has the hits, then their distances, then their keys and texts. */
static void copy_hits(struct finder *finder, struct hits *out)
{
    struct search_plan *plan = &finder->plan;
    const struct found *best = PLAN_ITEMS(&finder->best, struct found);
    const size_t count = PLAN_COUNT(&finder->best, struct found);
    const size_t distance_count = plan->query->distance_count;
    size_t size = count * (sizeof(struct hit) + distance_count * sizeof(double));
    for (size_t i = 0; i < count; i++) {
        size += best[i].hit.key.size + best[i].hit.sort.text.size;
    }
    out->total = finder->total;
    out->distance_count = distance_count;
    if (count == 0) {
        return;
    }
    if (!meter_reserve(plan->meter, size)) {
        plan_note(plan, TORC_ETOOBIG);
        return;
    }
    out->items = malloc(size);
    if (out->items == NULL) {
        plan_note(plan, TORC_ENOMEM);
        return;
    }
    double *distances = (double *)(void *)(out->items + count);
    char *room = (char *)(distances + count * distance_count);
    for (out->count = 0; out->count < count; out->count++) {
        const struct found *found = &best[out->count];
        struct hit *hit = &out->items[out->count];
        *hit = found->hit;
        hit->key = copy_bytes(hit->key, &room);
        hit->sort.text = copy_bytes(hit->sort.text, &room);
        hit->distances = distances;
        for (size_t i = 0; i < distance_count; i++) {
            *distances++ = distance_of(finder, found, i);
        }
    }
}

static void find(struct finder *finder)
{
    struct search_plan *plan = &finder->plan;
    const struct index_search *search = finder->search;
    if (search->statistics != NULL && search->statistics->word_count != plan->word_count) {
        plan_note(plan, TORC_ECORRUPT);
        return;
    }
    find_yielding(finder);
    if (plan->query->has_knn) {
        find_nearest(finder);
    } else if (plan->query->root->kind == QUERY_ALL && search->limit == 0) {
        struct tally tally;
        plan_note(plan, index_tally(plan->index, plan->scope, plan->meter, &tally));
        finder->total = tally.documents;
    } else {
        find_best(finder);
    }
}

int index_search(const struct index *index, const struct index_search *search, struct hits *out)
{
    assert(index->late_count == 0);
    const struct hit_order *order = &search->order;
    assert(order->kind != HITS_BY_FIELD || order->position < index->schema->field_count);
    assert(order->kind != HITS_BY_DISTANCE || order->position < search->query->distance_count);
    struct finder finder = {.search = search};
    *out = (struct hits){0};
    search_plan_init(&finder.plan, index, search->query, search->scope, search->meter);
    if (finder.plan.error == 0) {
        find(&finder);
    }
    if (finder.plan.error == 0) {
        copy_hits(&finder, out);
    }
    const int result = finder.plan.error;
    buf_deinit(&finder.best);
    search_plan_deinit(&finder.plan);
    return result;
}

/* ---- statistics ---- */

static void count_words(struct search_plan *plan, const struct query_node *node, uint64_t *matching)
{
    const struct clause *clause = &plan->clauses[node->number];
    if (!clause->adds_score) {
        return;
    }
    if (node->kind == QUERY_WORD) {
        struct matches matches = matches_of(plan, node);
        for (struct candidate match; next_match(&matches, &match);) {
            matching[clause->word]++;
        }
    }
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        count_words(plan, child, matching);
    }
}

int index_count_words(const struct index *index, const struct query *query,
                      struct index_scope scope, struct meter *meter, struct word_statistics *out)
{
    struct search_plan plan;
    struct tally tally;
    search_plan_init(&plan, index, query, scope, meter);
    plan_note(&plan, index_tally(index, scope, meter, &tally));
    *out = (struct word_statistics){
        .documents = tally.documents,
        .length = tally.length,
        .word_count = plan.word_count,
        .matching = calloc((size_t)plan.word_count + 1, sizeof(*out->matching)),
    };
    if (out->matching == NULL) {
        plan_note(&plan, TORC_ENOMEM);
    } else if (plan.error == 0) {
        count_words(&plan, query->root, out->matching);
    }
    const int result = plan.error;
    search_plan_deinit(&plan);
    return result;
}
