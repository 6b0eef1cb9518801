/*
 * A table that finds objects by their keys. Keyspaces are such tables, and so are the insides of
 * large hashes, sets and sorted sets. It grows and shrinks in small steps, however many objects it
 * holds. Internal to the store; the caller holds the slot's lock.
 *
 *      table ── root (a segment)                                  up to about a thousand objects
 *      table ── directory ── segment, segment, segment, ...       more: see directory.h
 *
 * Every hash that is passed in is key_hash of the object's key. A function that fails may have
 * changed the room in the table, but no keys; `memory` is correct also then.
 */
#ifndef TORC_NODE_STORE_TABLE_TABLE_H
#define TORC_NODE_STORE_TABLE_TABLE_H

#include "node/store/freeing.h"
#include "node/store/table/directory.h"
#include "node/store/table/segment.h"

#include <stdatomic.h>

/* A cursor is the upper 48 bits of a hash, so that a slot fits beside it in 64 bits. */
#define TABLE_CURSOR_SHIFT 16
#define TABLE_CURSOR_MAX (UINT64_MAX >> TABLE_CURSOR_SHIFT)

/* The cursor at which a scan reaches keys with that hash. */
static inline uint64_t table_cursor(uint64_t hash)
{
    return hash >> TABLE_CURSOR_SHIFT;
}

struct table {
    /* a prefetch also reads entries and span, without the lock */
    struct segment root; /* unused while there is a directory */
    _Atomic(struct directory *) directory;
    uint64_t memory; /* in objects and tables, without this struct */
    /* the holder of the slot's lock writes them, any thread may read */
    _Atomic uint32_t count;
    _Atomic uint32_t expiry_count; /* objects with an expiry; counted by the code that adds them */
};

static inline struct directory *table_directory(const struct table *table)
{
    return atomic_load_explicit(&table->directory, memory_order_relaxed);
}

static inline size_t table_count(const struct table *table)
{
    return atomic_load_explicit(&table->count, memory_order_relaxed);
}

/* The memory of the objects alone. It may include a few spare bytes of the root segment. */
static inline size_t table_object_memory(const struct table *table)
{
    const struct directory *directory = table_directory(table);
    if (directory != NULL) {
        return table->memory - directory->memory;
    }
    return table->memory - table->root.capacity * (sizeof(uint64_t) + table->root.expiry_size);
}

static inline size_t table_expiry_count(const struct table *table)
{
    return atomic_load_explicit(&table->expiry_count, memory_order_relaxed);
}

static inline void table_count_expiries(struct table *table, int64_t delta)
{
    atomic_store_explicit(&table->expiry_count,
                          (uint32_t)((int64_t)table_expiry_count(table) + delta),
                          memory_order_relaxed);
}

/* The segment where a key with that hash is, or would be. */
static inline struct segment *table_segment(struct table *table, uint64_t hash)
{
    struct directory *directory = table_directory(table);
    return TORC_LIKELY(directory == NULL) ? &table->root : directory_segment(directory, hash);
}

/* The place of a key. Valid until the table changes. */
struct place {
    struct segment *segment;
    size_t at; /* SEGMENT_NOT_FOUND if the key is absent */
};

static inline struct place table_place(struct table *table, struct bytes key, uint64_t hash)
{
    struct segment *segment = table_segment(table, hash);
    return (struct place){segment, segment_find(segment, key, hash)};
}

/* The object at a place; NULL if the key is absent. */
static inline struct object *place_object(struct place place)
{
    return place.at == SEGMENT_NOT_FOUND ? NULL : segment_object(place.segment, place.at);
}

/* When the object at a place expires; 0 = never. */
static inline uint64_t place_expire_at_ms(struct place place)
{
    return segment_expire_at_ms(place.segment, place.at);
}

/* The same for an object of the table. */
static inline uint64_t table_expire_at_ms(struct table *table, const struct object *object)
{
    if (!object_expires(object)) {
        return 0;
    }
    uint64_t hash = key_hash(object_key(object));
    const struct segment *segment = table_segment(table, hash);
    return segment_expire_at_ms(segment, segment_find_object(segment, object, hash));
}

/* Makes room in an empty table for about so many keys, which saves growing in many small steps. 0
 * or TORC_ENOMEM. */
int table_reserve(struct table *table, size_t count) TORC_MUST_USE;
/* Makes room for one more key with that hash and expiry. 0 or TORC_ENOMEM (no key was moved or
 * lost). */
int table_make_room(struct table *table, uint64_t hash, uint64_t expire_at_ms) TORC_MUST_USE;
/* Makes room for that expiry for the keys near that hash. Places become invalid. 0 or TORC_ENOMEM
 * (nothing changed). */
int table_make_room_for_expiry(struct table *table, uint64_t hash,
                               uint64_t expire_at_ms) TORC_MUST_USE;
/* True if deletions near that hash have left so much room that table_give_room should be called. */
static inline bool table_is_wasteful(struct table *table, uint64_t hash)
{
    const struct segment *segment = table_segment(table, hash);
    return !segment->pinned && segment_is_wasteful(segment);
}
/* Frees room that deletions near that hash have left. */
void table_give_room(struct table *table, uint64_t hash);

static inline void table_count_objects(struct table *table, uint32_t delta)
{
    /* Only the holder of the slot's lock writes, so no locked instruction is needed. */
    uint32_t count = atomic_load_explicit(&table->count, memory_order_relaxed);
    atomic_store_explicit(&table->count, count + delta, memory_order_relaxed);
}

/* Adds an object with a new key; it expires then, 0 = never. The object is moved on success. 0 or
 * TORC_ENOMEM. */
static inline int table_insert(struct table *table, uint64_t hash, struct object *object,
                               uint64_t expire_at_ms)
{
    while (!segment_insert(table_segment(table, hash), hash, object, expire_at_ms)) {
        int result = table_make_room(table, hash, expire_at_ms);
        if (result != 0) {
            return result;
        }
    }
    table_count_objects(table, 1);
    table->memory += object_memory(object);
    return 0;
}

/* Replaces an object by another with the same key, which inherits the expiry. Returns the old
 * object, which the caller now owns. */
static inline struct object *table_exchange(struct table *table, struct place place,
                                            struct object *object)
{
    uint64_t *entry = &segment_entries(place.segment)[place.at];
    struct object *old = entry_object(*entry);
    *entry = entry_make(entry_tag(*entry), object);
    object_set_expires(object, object_expires(old));
    table->memory += object_memory(object) - object_memory(old);
    return old;
}

/* The object at that place has moved in memory. */
static inline void place_relocate(struct place place, struct object *object)
{
    uint64_t *entry = &segment_entries(place.segment)[place.at];
    *entry = entry_make(entry_tag(*entry), object);
}

/* Removes an object and returns it to the caller, who now owns it. Does not free any room in the
 * table. */
static inline struct object *table_remove(struct table *table, struct place place)
{
    struct object *object = place_object(place);
    segment_remove(place.segment, place.at);
    table_count_objects(table, (uint32_t)-1);
    table->memory -= object_memory(object);
    return object;
}

void table_init(struct table *table);
/* Destroys all objects. The table is then as after table_init. */
void table_clear(struct table *table);
/* Fills an empty table with copies of another table's objects, which must be strings.
 * 0 or TORC_ENOMEM (still empty). */
int table_clone(struct table *table, const struct table *from) TORC_MUST_USE;

/* Moves everything to another table, which must be empty. */
void table_take(struct table *from, struct table *to);
/* Frees some of the contents, see freeing.h. At the end the table is as after table_init. */
bool table_free_some(struct table *table, struct freeing *freeing);
/* The same for the table of a container. A member owns nothing, so it is freed without being read,
 * which would be a cache miss. */
bool table_free_members(struct table *table, struct freeing *freeing);

/* See keyspace_scan in store.h. */
uint64_t table_scan(struct table *table, uint64_t cursor, size_t budget, keyspace_visitor *visit,
                    void *context);
uint64_t table_scan_bytes(struct table *table, uint64_t cursor, size_t budget,
                          keyspace_visitor *visit, void *context);
/* A random object; all are equally likely. NULL if there are none. */
struct object *table_random(struct table *table, struct prng *prng);

/* Records that something with that hash expires then. Lowers the hints that are later. */
void table_expect_expiry(struct table *table, uint64_t hash, uint64_t expire_at_ms);
/* See keyspace_next_expiry_ms and keyspace_expired in store.h. The visitor's keyspace is NULL. */
uint64_t table_next_expiry_ms(const struct table *table);
size_t table_expired(struct table *table, uint64_t now_ms, size_t budget, keyspace_expirer *visit,
                     void *context);
/* Counts the expired members of a container, and corrects the hints that were too early. */
size_t table_expired_count(struct table *table, uint64_t now_ms);

#endif
