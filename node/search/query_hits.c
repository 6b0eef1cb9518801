/*
 * query_part_visit_hits. The index is locked only to find the hits: reading their keys may take
 * far longer. The keys change meanwhile, and starting again whenever a hit has changed might never
 * end. So such a key is put into an index of its own, and is searched there. If hits have fallen
 * back in the order, the next ones may be needed, and are fetched.
 */
#include "node/search/query_part.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/index/query/query.h"
#include "node/index/results/metered_sort.h"
#include "node/index/schema/document.h"
#include "node/replicas/propagate.h"
#include "node/requests/execute/slot_visit.h"
#include "node/search/catalog.h"
#include "node/search/marks.h"
#include "node/search/query_work.h"
#include "node/store/keys/databases.h"
#include "replication/copy_lock.h"

#include <stdlib.h>

#define SEARCHES_MAX 33  /* each asks for twice as many hits, and an index has fewer than 2^32 */
#define STEPS_PER_KEY 32 /* to lock a slot and find a key */
#define STEPS_PER_CHANGED 256  /* to index a key alone */
#define LONG_VALUE_SIZE 65536u /* reading a larger value may keep the slot locked for long */
#define HIT_BYTES 200u         /* while it is chosen and copied */
#define HITS_MEMORY_SHARE 64u  /* of --memory */
#define HITS_AT_ONCE_MIN 4096u
#define HITS_AT_ONCE_MAX 262144u

struct walk {
    struct query_part *part;
    const struct hit_visit *visit;
    struct slot_visit slots;
    size_t visited;
    size_t placed;            /* visited hits that have not fallen back in the order */
    size_t dropped;           /* hits of the last search whose keys no longer match */
    struct mark_trace *trace; /* since the last search; only with reads_keys */

    struct hits found[SEARCHES_MAX]; /* all but the last are sorted by key */
    unsigned search_count;

    struct index *scratch; /* NULL until a key has changed */
    struct document document;
};

static int visit_hit(struct walk *walk, const struct hit *hit, const struct object *object)
{
    walk->visited++;
    return walk->visit->visit(walk->visit->context, hit, object);
}

static struct index_search search_of(const struct walk *walk, const struct query *query,
                                     size_t limit)
{
    const struct query_part *part = walk->part;
    return (struct index_search){.query = query,
                                 .scope = part->scope,
                                 .order = walk->visit->order,
                                 .limit = limit,
                                 .statistics = part->statistics,
                                 .meter = part->meter};
}

/* ---- a key that has changed ---- */

/* TORC_ENOTFOUND or TORC_EINVAL if no index would have the key. */
static int index_alone(struct walk *walk, const struct hit *hit, const struct object *object)
{
    const struct query_part *part = walk->part;
    struct analyzer *analyzer = search_analyzer(part->call->worker);
    walk->scratch = walk->scratch != NULL ? walk->scratch : index_create(part->schema, 0);
    if (analyzer == NULL || walk->scratch == NULL) {
        return TORC_ENOMEM;
    }
    index_abandon_graphs(walk->scratch); /* the slot is locked, and a graph takes long to build */
    int result =
        meter_spend(part->meter, STEPS_PER_CHANGED)
            ? document_read(&walk->document, part->schema, object, part->scope.now_ms, part->meter)
            : TORC_ETOOBIG;
    if (result == TORC_OK) {
        result = document_analyze(&walk->document, analyzer, part->meter);
    }
    const struct index_key key = {.slot = hit->slot, .name = hit->key};
    result = result == TORC_OK ? index_put(walk->scratch, &key, &walk->document) : result;
    unsigned lost_slot;
    return index_settle(walk->scratch, &lost_slot) ? result : TORC_ENOMEM;
}

static bool falls_back(const struct walk *walk, const struct hit *before, const struct hit *now)
{
    return (walk->visit->query->has_knn ? hit_compare_nearness(now, before)
                                        : hit_compare(&walk->visit->order, now, before)) > 0;
}

/* Slot lock held. */
static int judge_anew(struct walk *walk, const struct hit *hit, const struct object *object)
{
    struct hits now = {0};
    int result = index_alone(walk, hit, object);
    if (result == TORC_OK) {
        const struct index_search search = search_of(walk, walk->visit->query, 1);
        result = index_search(walk->scratch, &search, &now);
        index_remove(walk->scratch, hit->slot, hit->key);
    } else if (result == TORC_ENOTFOUND || result == TORC_EINVAL) {
        result = TORC_OK;
    }
    if (result == TORC_OK && now.count > 0) {
        walk->placed += !falls_back(walk, hit, &now.items[0]);
        result = visit_hit(walk, &now.items[0], object);
    }
    walk->dropped += now.count == 0;
    hits_deinit(&now);
    return result;
}

/* ---- reading a hit's key ---- */

/* Locks the slot at a moment when no unfinished transaction has written the key. */
static bool lock_for_key(struct walk *walk, struct slot *slot, struct bytes key)
{
    struct call *call = walk->part->call;
    if (!slot_lock_or_defer(call, slot)) {
        return false;
    }
    if (slot_serves(slot) || (slot_leads(slot) && copy_may_read(&slot->copy, key))) {
        slot_advance_clock(slot, call->now_us);
        return true;
    }
    const bool is_held = slot_leads(slot);
    slot_unlock(slot);
    if (!is_held || call_defer(call, UINT64_MAX) || !walk->part->may_wait ||
        !slot_visit_lock(&walk->slots, slot)) {
        return false;
    }
    if (!walk->slots.is_own) {
        slot_unlock(slot);
    }
    return walk->slots.is_own;
}

/* Slot lock held. */
static int read_value(struct walk *walk, const struct hit *hit, struct keyspace *keys,
                      struct object *object)
{
    const struct query_part *part = walk->part;
    /* A hit is a use of its key, for eviction. A pass over all matches is not. */
    if (!part->no_touch && (walk->visit->limit != INDEX_ALL_HITS || walk->visit->query->has_knn)) {
        keyspace_touch(keys, object);
    }
    if (marks_have_key(part->source, walk->trace, (uint16_t)hit->slot, hit->key)) {
        return judge_anew(walk, hit, object);
    }
    walk->placed++;
    return visit_hit(walk, hit, object);
}

static int read_key(struct walk *walk, const struct hit *hit)
{
    const struct query_part *part = walk->part;
    struct worker *thread = part->call->worker;
    struct slot *slot = &thread->node->slots[hit->slot];
    const uint64_t hash = key_hash(hit->key);
    if (!lock_for_key(walk, slot, hit->key)) {
        return TORC_EAGAIN;
    }
    slot_collect_key_acks(thread, slot, hash, &part->call->answer->acks);
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), part->schema->database);
    uint64_t expire_at_ms = 0;
    struct object *object =
        keys == NULL ? NULL : keyspace_find_with_expiry(keys, hit->key, hash, &expire_at_ms);
    if (object == NULL || object_expired_at(expire_at_ms, part->scope.now_ms)) {
        slot_unlock(slot);
        walk->dropped++;
        return TORC_OK;
    }
    const bool is_long = thread->is_helper && object_weight(object) > LONG_VALUE_SIZE;
    if (is_long) {
        slot_is_long(slot);
    }
    query_work_of(part->meter)->holds_slot = true;
    const int result = read_value(walk, hit, keys, object);
    query_work_of(part->meter)->holds_slot = false;
    is_long ? slot_unlock_long(slot) : slot_unlock(slot);
    if (is_long) {
        workers_look_again(thread->node);
    }
    return result;
}

/* Between two hits no lock is held, so a helper can wait for eviction to catch up. */
static int await_room(const struct query_part *part)
{
    const struct worker *thread = part->call->worker;
    const bool must_wait = thread->is_helper && ledger_is_under_pressure(&thread->node->ledger);
    return !must_wait || meter_reserve(part->meter, METER_BYTES_SMALL) ? TORC_OK : TORC_ETOOBIG;
}

/* ---- the hits ---- */

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(((const struct hit *)a)->key, ((const struct hit *)b)->key);
}

static int compare_for_sort(const void *a, const void *b, void *context)
{
    (void)context;
    return compare_keys(a, b);
}

/* The index changes between two searches, so the positions of hits prove nothing. */
static bool was_found_before(const struct walk *walk, const struct hit *hit)
{
    for (unsigned i = 0; i + 1 < walk->search_count; i++) {
        const struct hits *hits = &walk->found[i];
        if (bsearch(hit, hits->items, hits->count, sizeof(*hit), compare_keys) != NULL) {
            return true;
        }
    }
    return false;
}

static int visit_found(struct walk *walk, const struct hits *hits)
{
    int result = TORC_OK;
    for (size_t i = 0; i < hits->count && result == TORC_OK; i++) {
        const struct hit *hit = &hits->items[i];
        if (!meter_spend(walk->part->meter, walk->visit->reads_keys ? STEPS_PER_KEY : 1)) {
            return TORC_ETOOBIG;
        }
        if (!walk->visit->reads_keys) {
            walk->placed++;
            result = visit_hit(walk, hit, NULL);
        } else if (!was_found_before(walk, hit)) {
            result = read_key(walk, hit);
        }
        result = result == TORC_OK ? await_room(walk->part) : result;
    }
    return result;
}

/* Unlocks the index, which has not changed since the hits were found. */
static int unlock_and_visit(struct walk *walk, const struct hits *hits)
{
    struct query_part *part = walk->part;
    const bool reads = walk->visit->reads_keys && hits->count > 0;
    walk->trace = reads ? marks_begin_trace(part->source, hits->count) : NULL;
    query_part_leave_index(part);
    walk->dropped = 0;
    const int result = reads && walk->trace == NULL ? TORC_ENOMEM : visit_found(walk, hits);
    marks_end_trace(part->source, walk->trace);
    return result;
}

/* So many hits need no room under --memory. */
static size_t hits_at_once(const struct query_part *part)
{
    const uint64_t limit = ledger_watermark(part->call->worker->node, WATERMARK_LIMIT);
    const uint64_t fitting = limit == 0 ? HITS_AT_ONCE_MAX : limit / HITS_MEMORY_SHARE / HIT_BYTES;
    return fitting < HITS_AT_ONCE_MIN   ? HITS_AT_ONCE_MIN
           : fitting > HITS_AT_ONCE_MAX ? HITS_AT_ONCE_MAX
                                        : (size_t)fitting;
}

/* Many hits are found in shares. Otherwise a pass over a full cache would evict most of it. */
static int visit_all(struct walk *walk)
{
    struct query_part *part = walk->part;
    struct index_search search = search_of(walk, walk->visit->query, hits_at_once(part));
    struct hits *hits = &walk->found[walk->search_count++];
    int result = index_search(part->index, &search, hits);
    if (result != TORC_OK || hits->count == hits->total) {
        return result == TORC_OK ? unlock_and_visit(walk, hits) : result;
    }
    search.scope.share_count = (uint32_t)(hits->total / search.limit + 1);
    search.limit = INDEX_ALL_HITS;
    for (; search.scope.share < search.scope.share_count && result == TORC_OK;
         search.scope.share++) {
        hits_deinit(hits);
        if (part->index == NULL && !query_part_enter_index(part)) {
            return TORC_EAGAIN;
        }
        result = index_search(part->index, &search, hits);
        result = result == TORC_OK ? unlock_and_visit(walk, hits) : result;
    }
    return result;
}

/* A large limit is common, and so many matches are not. So room is made only once they are known.
 */
static int find_first(struct walk *walk, const struct query *query, size_t count, struct hits *hits)
{
    struct query_part *part = walk->part;
    struct worker *thread = part->call->worker;
    const size_t at_once = hits_at_once(part);
    struct index_search search = search_of(walk, query, count < at_once ? count : at_once);
    const int result = index_search(part->index, &search, hits);
    const uint64_t needed = hits->total < count ? hits->total : count;
    if (result != TORC_OK || hits->count >= needed) {
        return result;
    }
    hits_deinit(hits);
    query_part_leave_index(part); /* eviction waits for the feed */
    if (!thread->is_helper) {
        return TORC_ETOOBIG;
    }
    if (!meter_reserve(part->meter, needed * HIT_BYTES)) {
        return TORC_ETOOBIG;
    }
    search.limit = count;
    return query_part_enter_index(part) ? index_search(part->index, &search, hits) : TORC_EAGAIN;
}

static int visit_first(struct walk *walk)
{
    struct query query = *walk->visit->query;
    const size_t wanted = query.has_knn ? query.knn.k : walk->visit->limit;
    for (size_t asked = wanted;; asked *= 2) {
        assert(walk->search_count < SEARCHES_MAX);
        struct hits *hits = &walk->found[walk->search_count++];
        query.knn.k = asked < UINT32_MAX ? (uint32_t)asked : UINT32_MAX;
        int result = find_first(walk, &query, asked, hits);
        result = result == TORC_OK ? unlock_and_visit(walk, hits) : result;
        if (result != TORC_OK || walk->placed >= wanted || hits->count < asked) {
            return result;
        }
        const struct metered_sort by_key = {.items = hits->items,
                                            .count = hits->count,
                                            .item_size = sizeof(*hits->items),
                                            .compare = compare_for_sort};
        if (!metered_sort(by_key, walk->part->meter)) {
            return TORC_ETOOBIG;
        }
        if (!query_part_enter_index(walk->part)) {
            return TORC_EAGAIN;
        }
    }
}

int query_part_visit_hits(struct query_part *part, const struct hit_visit *visit, uint64_t *total)
{
    struct walk walk = {.part = part, .visit = visit, .slots.call = part->call};
    const bool has_knn = visit->query->has_knn;
    const int result =
        visit->limit == INDEX_ALL_HITS && !has_knn ? visit_all(&walk) : visit_first(&walk);
    const uint64_t matches = walk.found[walk.search_count - 1].total - walk.dropped;
    *total = has_knn || matches < walk.visited ? walk.visited : matches;
    for (unsigned i = 0; i < walk.search_count; i++) {
        hits_deinit(&walk.found[i]);
    }
    index_destroy(walk.scratch);
    document_deinit(&walk.document);
    return result;
}
