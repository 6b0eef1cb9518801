/*
 * query_part_visit_hits. The index stands still during a query, but the keys do not. Starting again
 * whenever a hit has changed might never end. So such a key is put into an index of its own, and is
 * searched there. If hits have changed, the next ones in the order may be needed, and are fetched.
 */
#include "node/search/query_part.h"

#include "base/error.h"
#include "node/core/worker.h"
#include "node/index/query/query.h"
#include "node/index/schema/document.h"
#include "node/replicas/publish.h"
#include "node/requests/execute/slot_visit.h"
#include "node/search/catalog.h"
#include "node/search/catch_up.h"
#include "node/store/keys/databases.h"
#include "replication/copy_lock.h"

#include <stdlib.h>

#define SEARCHES_MAX 33  /* each asks for twice as many hits, and an index has fewer than 2^32 */
#define STEPS_PER_KEY 32 /* to lock a slot and find a key */
#define STEPS_PER_CHANGED 256  /* to index a key alone */
#define LONG_VALUE_SIZE 65536u /* reading a larger value may keep the slot locked for long */

struct walk {
    struct query_part *part;
    const struct hit_visit *visit;
    struct slot_visit slots;
    size_t unchanged; /* hits that were visited as the index has them */
    size_t visited;
    size_t dropped; /* hits whose keys no longer match */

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
                                 .work = part->work};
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
    int result =
        work_spend(part->work, STEPS_PER_CHANGED)
            ? document_read(&walk->document, part->schema, object, part->scope.now_ms, part->work)
            : TORC_ETOOBIG;
    if (result == TORC_OK) {
        result = document_analyze(&walk->document, analyzer, part->work);
    }
    const struct index_key key = {.slot = hit->slot, .name = hit->key};
    return result == TORC_OK ? index_put(walk->scratch, &key, &walk->document) : result;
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
        keyspace_touch(keys, object, part->scope.now_ms);
    }
    if (!search_index_is_current(part->source, (uint16_t)hit->slot, hit->key)) {
        return judge_anew(walk, hit, object);
    }
    walk->unchanged++;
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
    const int result = read_value(walk, hit, keys, object);
    is_long ? slot_unlock_long(slot) : slot_unlock(slot);
    if (is_long) {
        workers_look_again(thread->node);
    }
    return result;
}

/* Makes room under --memory for what the visitor has written. */
static int make_room(struct query_part *part)
{
    const size_t size = buf_size(part->out) + part->held;
    struct worker *thread = part->call->worker;
    if (size < part->reserved + CALL_REPLY_SMALL) {
        return TORC_OK;
    }
    if (!thread->is_helper) { /* only a helper can wait for room */
        return ledger_is_under_pressure(&thread->node->ledger) ? TORC_ETOOBIG : TORC_OK;
    }
    const bool has_room = headroom_await(thread, size - part->reserved, 0);
    part->reserved = size;
    return has_room ? TORC_OK : TORC_ENOMEM;
}

bool query_part_could_hold(const struct query_part *part, size_t size)
{
    struct worker *thread = part->call->worker; /* a worker's work runs out before that matters */
    return !thread->is_helper || headroom_is_possible(thread, size, 0);
}

/* ---- the hits ---- */

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(((const struct hit *)a)->key, ((const struct hit *)b)->key);
}

/* A graph of vectors may find other hits each time, so their positions prove nothing. */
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

static int visit_found(struct walk *walk, const struct hits *hits, size_t wanted)
{
    int result = TORC_OK;
    for (size_t i = 0; i < hits->count && walk->unchanged < wanted && result == TORC_OK; i++) {
        const struct hit *hit = &hits->items[i];
        if (!work_spend(walk->part->work, walk->visit->reads_keys ? STEPS_PER_KEY : 1)) {
            return TORC_ETOOBIG;
        }
        if (!walk->visit->reads_keys) {
            walk->unchanged++;
            result = visit_hit(walk, hit, NULL);
        } else if (!was_found_before(walk, hit)) {
            result = read_key(walk, hit);
        }
        result = result == TORC_OK ? make_room(walk->part) : result;
    }
    return result;
}

static int visit_enough(struct walk *walk)
{
    struct query query = *walk->visit->query;
    const size_t wanted = query.has_knn ? query.knn.k : walk->visit->limit;
    for (size_t asked = wanted;; asked *= 2) {
        assert(walk->search_count < SEARCHES_MAX);
        struct hits *hits = &walk->found[walk->search_count++];
        query.knn.k = asked < UINT32_MAX ? (uint32_t)asked : UINT32_MAX;
        const struct index_search search = search_of(walk, &query, asked);
        int result = index_search(walk->part->index, &search, hits);
        result = result == TORC_OK ? visit_found(walk, hits, wanted) : result;
        if (result != TORC_OK || walk->unchanged >= wanted || hits->count < asked) {
            return result;
        }
        qsort(hits->items, hits->count, sizeof(*hits->items), compare_keys);
    }
}

int query_part_visit_hits(struct query_part *part, const struct hit_visit *visit, uint64_t *total)
{
    struct walk walk = {.part = part, .visit = visit, .slots.call = part->call};
    const int result = visit_enough(&walk);
    *total = visit->query->has_knn ? walk.visited : walk.found[0].total - walk.dropped;
    for (unsigned i = 0; i < walk.search_count; i++) {
        hits_deinit(&walk.found[i]);
    }
    index_destroy(walk.scratch);
    document_deinit(&walk.document);
    return result;
}
