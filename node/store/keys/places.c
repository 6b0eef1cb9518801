#include "node/store/keys/places.h"

#include "base/min_max.h"
#include "node/store/keys/keyspace.h"

#include <assert.h>

/* Bytes of keys between two looks at where the range ends. Many ranges have a single key. */
#define CHUNK_BYTES_MIN 8
#define CHUNK_BYTES_MAX 8192

struct scan {
    const struct places_walk *walk;
    struct keyspace *keys;
    unsigned database;
    size_t bytes; /* of the keys that it has met */
};

uint64_t place_of(unsigned database, uint64_t hash)
{
    return (uint64_t)database << DATABASE_SHIFT | table_cursor(hash);
}

/* A scan also meets keys outside of the range. */
static void visit_if_within(void *context, const struct object *object)
{
    struct scan *scan = context;
    const struct places_walk *walk = scan->walk;
    const uint64_t hash = key_hash(object_key(object));
    const struct placed_key key = {scan->keys, object, hash, place_of(scan->database, hash)};
    if (key.place >= walk->from && key.place < walk->to) {
        scan->bytes += object_weight(object);
        walk->visit(walk->context, &key);
    }
}

uint64_t places_visit(struct keyspace *all, const struct places_walk *walk)
{
    assert(walk->from < walk->to);
    assert(walk->budget > 0);
    uint64_t cursor;
    struct keyspace *keys = databases_at(all, walk->from, &cursor);
    if (keys == NULL) {
        return walk->to;
    }
    struct scan scan = {.walk = walk, .keys = keys, .database = keyspace_number(keys)};
    const uint64_t first = place_of(scan.database, 0);
    if (first > walk->from) {
        return min_u64(first, walk->to); /* the database of `from` was never used */
    }
    size_t chunk = CHUNK_BYTES_MIN;
    do {
        cursor = keyspace_scan_bytes(keys, cursor, min_u64(chunk, walk->budget - scan.bytes),
                                     visit_if_within, &scan);
        chunk = min_u64(scan.bytes + CHUNK_BYTES_MIN, CHUNK_BYTES_MAX);
    } while (cursor != 0 && first + cursor < walk->to && scan.bytes < walk->budget);
    const uint64_t next = databases_cursor(keys, cursor);
    return next == 0 ? walk->to : min_u64(next, walk->to);
}
