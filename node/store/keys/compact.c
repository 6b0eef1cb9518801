#include "node/store/keys/compact.h"

#include "base/min_max.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/keyspace.h"
#include "node/store/table/compaction.h"
#include "node/store/value_type.h"

/* The work for the containers of one step: enough to move a thousand small blocks. */
#define CONTAINERS_BUDGET 4096
/* A step that uses it up has passed about so many bytes, or more. */
#define CONTAINERS_BYTES (CONTAINERS_BUDGET * 32)

static uint64_t place_of(const struct object *object)
{
    return table_cursor(key_hash(object_key(object)));
}

/* The index of the key at that place. If that key has gone: the index of the keys behind it, and
 * *inside is zeroed for them. Of several keys at one place it is the last, or a round could go back
 * for ever. Some of their blocks then stay. */
static size_t find_again(const struct segment *segment, uint64_t place,
                         struct container_cursor *inside)
{
    const uint64_t *entries = segment_entries(segment);
    const uint64_t tag = segment_tag(segment, place << TABLE_CURSOR_SHIFT);
    size_t found = SEGMENT_NOT_FOUND;
    size_t at = 0;
    for (; at < segment->capacity && entry_tag(entries[at]) <= tag; at++) {
        if (entries[at] != 0 && entry_tag(entries[at]) == tag &&
            place_of(entry_object(entries[at])) == place &&
            object_is_outside(entry_object(entries[at]))) {
            found = at;
        }
    }
    if (found != SEGMENT_NOT_FOUND) {
        return found;
    }
    *inside = (struct container_cursor){0};
    return at;
}

/* True while a part of the container is left. */
static bool compact_container(struct object *object, struct container_cursor *inside,
                              struct compaction *compaction)
{
    if (inside->part == 0 && inside->position == 0) {
        object_set_outside(object, compaction_move_if_sparse(compaction, object_outside(object)));
    }
    void *outside = object_outside(object);
    while (value_type_of(object)->container->compact_next(outside, inside, compaction)) {
        if (compaction->budget == 0) {
            return true;
        }
    }
    *inside = (struct container_cursor){0};
    return false;
}

/* Goes on with the containers from that index on. Returns the key at which the budget has ended;
 * NULL if all are done. */
static const struct object *compact_containers(const struct segment *segment, size_t at,
                                               struct container_cursor *inside,
                                               struct compaction *compaction, size_t *moved)
{
    const uint64_t *entries = segment_entries(segment);
    compaction->budget = CONTAINERS_BUDGET;
    for (; at < segment->capacity; at++) {
        segment_prefetch_ahead(segment, at);
        struct object *object = entries[at] == 0 ? NULL : entry_object(entries[at]);
        if (object == NULL || !object_is_outside(object)) {
            continue;
        }
        const size_t before = compaction->moved;
        const bool is_left =
            compaction->budget == 0 || compact_container(object, inside, compaction);
        *moved += compaction->moved > before;
        if (is_left) {
            return object;
        }
    }
    return NULL;
}

/* About the bytes of the keys between two places. */
static uint64_t bytes_between(const struct keyspace *keys, uint64_t begin, uint64_t end)
{
    const double share = end > begin ? (double)(end - begin) / (double)(TABLE_CURSOR_MAX + 1) : 0;
    return (uint64_t)((double)keyspace_memory(keys) * share);
}

struct compact_step databases_compact(struct keyspace *all, struct compact_cursor *cursor,
                                      struct compact_options options)
{
    struct compact_step step = {0};
    uint64_t place;
    struct keyspace *keys = databases_at(all, cursor->keys, &place);
    if (keys == NULL) {
        *cursor = (struct compact_cursor){0};
        return step;
    }
    const uint64_t hash = place << TABLE_CURSOR_SHIFT;
    struct compaction compaction = {.full_pages = options.full_pages};
    struct segment *segment = cursor->is_inside
                                  ? table_segment(&keys->table, hash)
                                  : compaction_move_segment(&compaction, &keys->table, hash);
    const uint64_t end_hash = segment_end_hash(segment, hash);
    uint64_t next_hash = end_hash;
    if (!options.only_tables && !cursor->is_inside) {
        compaction.moved = 0; /* tables do not count */
        next_hash = compaction_move_objects(&compaction, segment, hash);
        step.moved = compaction.moved;
    }
    /* The containers of a segment follow when all its objects are done. */
    const struct object *unfinished = NULL;
    if (!options.only_tables && next_hash == end_hash && keyspace_had_outside(keys)) {
        const size_t at = cursor->is_inside ? find_again(segment, place, &cursor->inside) : 0;
        unfinished = compact_containers(segment, at, &cursor->inside, &compaction, &step.moved);
    }
    if (unfinished != NULL) {
        const uint64_t end = place_of(unfinished);
        step.passed_bytes = max_u64(bytes_between(keys, place, end), CONTAINERS_BYTES);
        cursor->keys = (uint64_t)keyspace_number(keys) << DATABASE_SHIFT | end;
        cursor->is_inside = true;
    } else {
        const uint64_t end = table_cursor(next_hash);
        step.passed_bytes = bytes_between(keys, place, end == 0 ? TABLE_CURSOR_MAX + 1 : end);
        *cursor = (struct compact_cursor){.keys = databases_cursor(keys, end)};
    }
    step.goes_on = cursor->is_inside || cursor->keys != 0;
    step.moved_bytes = compaction.moved_bytes;
    return step;
}
