/*
 * The hash table and the tree that hold a large sorted set. Commands such as ZUNION also collect
 * their results in one, without a key. A member and its score are one object, which a table finds
 * by member and a tree by rank. Internal to the store. The caller holds the slot's lock, and
 * accounts for zset_large_memory, which may change even when a function fails.
 *
 *      zset_large ── table ──► object { header | member | score }
 *                 └─ order ── leaf ──┘
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_LARGE_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_LARGE_H

#include "node/store/table/table.h"
#include "node/store/types/zset/zset.h"
#include "node/store/types/zset/zset_order.h"

struct compaction;
struct container_cursor;

struct zset_large {
    struct table table;
    struct order order; /* empty while results are collected */
    size_t size;        /* bytes that members and scores take in a dump */
    size_t largest;     /* see struct container_type */
};

/* The most that an entry adds to `size`. */
size_t zset_entry_size(struct bytes member);

/* Bytes allocated, with this struct. In constant time. */
size_t zset_large_memory(const struct zset_large *set);
struct zset_large *zset_large_clone(const struct zset_large *set); /* NULL without memory */
bool zset_large_free_some(struct zset_large *set, struct freeing *freeing); /* see freeing.h */
/* See struct container_type. */
bool zset_large_compact_next(struct zset_large *set, struct container_cursor *cursor,
                             struct compaction *compaction);

/* NULL if the member is absent. */
struct object *zset_large_find(const struct zset_large *set, struct bytes member);
/* The rank of a member, which must exist. */
size_t zset_large_rank(const struct zset_large *set, const struct object *member);

/* Appends a new member, which must be greater than all others. 0 or TORC_ENOMEM (nothing
 * changed). */
int zset_large_append(struct zset_large *set, struct zset_entry entry) TORC_MUST_USE;
/* See keyspace_zset_add. 0, TORC_ETOOBIG, TORC_ENOMEM (the set is unchanged). */
int zset_large_add(struct zset_large *set, struct zset_change *change) TORC_MUST_USE;
/* Removes the entry with that rank, which must exist. */
void zset_large_remove(struct zset_large *set, size_t rank);

#endif
