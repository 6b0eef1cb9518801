/*
 * Moving a keyspace's objects and tables out of pages that are nearly empty, with what its hashes,
 * sets and sorted sets keep outside of their objects: one block that stays keeps its whole page.
 * The members of containers that are too large for one step stay where they are.
 */
#include "node/store/keys/keyspace.h"
#include "node/store/table/compaction.h"
#include "node/store/value_type.h"

/* Limits for the containers of one step: about a millisecond. A container that is in full pages
 * costs little, so the next round gets further. */
#define MEMBERS_SEEN_MAX 16384
#define MEMBERS_MOVED_MAX 4096

/* Returns how many containers have moved, wholly or in part. */
static size_t compact_containers(struct keyspace *keys, const struct segment *segment)
{
    const uint64_t *entries = segment_entries(segment);
    size_t seen = 0, moved = 0, count = 0;
    for (size_t at = 0;
         at < segment->capacity && seen < MEMBERS_SEEN_MAX && moved < MEMBERS_MOVED_MAX; at++) {
        segment_prefetch_ahead(segment, at);
        struct object *object = entries[at] == 0 ? NULL : entry_object(entries[at]);
        if (object == NULL || !object_is_outside(object)) {
            continue;
        }
        const struct value_type *type = value_type_of(object);
        if (type->container->compact == NULL || type->count(object) > SEGMENT_COUNT_MAX) {
            continue;
        }
        struct compaction inside = {0};
        object_set_outside(object, type->container->compact(object_outside(object), &inside));
        keyspace_account(keys, inside.delta);
        seen += type->count(object);
        moved += inside.moved;
        count += inside.moved > 0;
    }
    return count;
}

uint64_t keyspace_compact(struct keyspace *keys, uint64_t cursor, size_t *moved,
                          struct full_pages *full_pages)
{
    uint64_t hash = cursor << TABLE_CURSOR_SHIFT;
    struct segment *segment = table_segment(&keys->table, hash);
    struct compaction compaction = {.full_pages = full_pages};
    compaction_move_entries(&compaction, segment);
    if (moved != NULL) {
        compaction.moved = 0; /* only keys count */
        compaction_move_objects(&compaction, segment);
        *moved +=
            compaction.moved + (keyspace_had_outside(keys) ? compact_containers(keys, segment) : 0);
    }
    keyspace_account(keys, compaction.delta);
    return table_cursor(segment_end_hash(segment, hash));
}
