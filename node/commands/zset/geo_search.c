/* GEOSEARCH, GEOSEARCHSTORE and the GEORADIUS commands. */
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/zset/geo.h"
#include "node/commands/zset/geo_query.h"
#include "node/commands/zset/zset.h"
#include "node/store/algorithms/partial_sort.h"

/* Equal distances keep the order of the set, in both directions. */
static int compare(const struct geo_match *a, const struct geo_match *b, int direction)
{
    if (a->distance_m != b->distance_m) {
        return a->distance_m < b->distance_m ? -direction : direction;
    }
    if (a->entry.score != b->entry.score) {
        return a->entry.score < b->entry.score ? -1 : 1;
    }
    return member_compare(a->entry.member, b->entry.member);
}

static int nearest_first(const void *a, const void *b)
{
    return compare(a, b, 1);
}

static int farthest_first(const void *a, const void *b)
{
    return compare(a, b, -1);
}

static void reply_matches(struct call *call, const struct geo_query *query,
                          const struct geo_match *matches, size_t count)
{
    const size_t extras = (size_t)query->with_distance + query->with_hash + query->with_point;
    reply_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        if (extras > 0) {
            reply_array(call->reply, 1 + extras);
        }
        reply_bulk(call->reply, matches[i].entry.member);
        if (query->with_distance) {
            geo_reply_distance(call, matches[i].distance_m / query->unit_m);
        }
        if (query->with_hash) {
            reply_integer(call->reply, (int64_t)matches[i].entry.score);
        }
        if (query->with_point) {
            geo_reply_point(call, geo_cell_centre(geohash_decode(matches[i].entry.score)));
        }
    }
}

/* Replicas get the result, because their math library may round differently. */
static void store_matches(struct call *call, const struct geo_query *query,
                          const struct geo_match *matches, size_t count)
{
    const struct bytes key = call->argv[query->store];
    const uint64_t hash = key_hash(key);
    struct zset_large *set = zset_large_create();
    int error = set == NULL ? TORC_ENOMEM : TORC_OK;
    for (size_t i = 0; i < count && error == TORC_OK; i++) {
        struct zset_entry entry = matches[i].entry;
        entry.score = query->store_distance ? matches[i].distance_m / query->unit_m : entry.score;
        error = zset_large_put(set, entry);
    }
    (void)call_find(call, key, hash); /* deletes it if it has expired */
    error = error != TORC_OK ? error : zset_large_arrange(set);
    error = error != TORC_OK ? error : keyspace_zset_store(call->keys, key, hash, set, NULL);
    if (zset_change_ok(call, error)) {
        reply_stored_value(call, key, count);
    } else {
        zset_large_destroy(set);
    }
}

/* As call_defer_copy. A stored result is in the effect too: see store_matches. */
static bool defer_result(struct call *call, const struct geo_query *query, size_t count)
{
    const size_t total = zset_count(query->zset);
    if (query->store == 0 || call->effects == NULL) {
        return defer_members(call, query->zset, count, total);
    }
    return call_defer_copy(call, 2 * object_members_memory(query->zset, count, total));
}

static void answer(struct call *call, const struct geo_query *query, struct geo_match *matches,
                   size_t found)
{
    const size_t count =
        query->count > 0 && (uint64_t)query->count < found ? (size_t)query->count : found;
    const bool slow = query->with_point || query->store != 0;
    if (count > 0 && call_defer(call, slow ? count * GEO_POINT_STEPS : 0)) {
        return;
    }
    if (count > 0 && query->order != GEO_UNSORTED) {
        if (call_defer_memory(call, partial_sort_memory(found, sizeof(*matches), count))) {
            return;
        }
        partial_sort(matches, found, sizeof(*matches), count,
                     query->order == GEO_ASCENDING ? nearest_first : farthest_first);
    }
    if (count > 0 && defer_result(call, query, count)) {
        return;
    }
    if (query->store == 0) {
        reply_matches(call, query, matches, count);
    } else if (count == 0) {
        reply_stored_nothing(call, call->argv[query->store]);
    } else {
        store_matches(call, query, matches, count);
    }
}

static void run_query(struct call *call, const struct geo_query *query)
{
    /* The amount of work shows only during the search. */
    const struct geo_limits limits = {.matches = query->any ? (size_t)query->count : SIZE_MAX,
                                      .meter = call_meter(call)};
    struct buf matches = {0};
    if (query->zset != NULL && !geo_area_search(&query->area, query->zset, limits, &matches)) {
        assert(call_is_deferred(call));
    } else if (matches.failed) {
        call_reply_no_memory(call);
    } else {
        answer(call, query, (void *)buf_head(&matches),
               buf_size(&matches) / sizeof(struct geo_match));
    }
    buf_deinit(&matches);
}

static void search(struct call *call, enum geo_syntax syntax)
{
    struct geo_query query;
    if (geo_query_parse(call, syntax, &query)) {
        run_query(call, &query);
    }
    geo_query_deinit(&query);
}

void georadius_command(struct call *call)
{
    search(call, GEO_RADIUS);
}

void georadiusbymember_command(struct call *call)
{
    search(call, GEO_RADIUS_BY_MEMBER);
}

void geosearch_command(struct call *call)
{
    search(call, GEO_SEARCH);
}

void geosearchstore_command(struct call *call)
{
    search(call, GEO_SEARCH_STORE);
}
