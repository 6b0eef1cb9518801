/*
 * Sorted sets: unique members with scores, in the order of zset_bound.h, under one key of a
 * keyspace. A set of up to 128 members of up to 64 bytes is stored inside its object as one packed
 * run. A larger one keeps a table and a tree outside the object: see zset_large.h. A sorted set is
 * never empty: removing the last member deletes the key. Like everything in the store this is pure;
 * the caller holds the slot's lock.
 *
 *      small    object { header | key | count u16 | packed run }       OBJECT ENCODING listpack
 *               run: entries by rank, see zset_run.h
 *      large    object { header | key | pointer } ──► zset_large       OBJECT ENCODING skiplist
 *
 * A rank is an index in that order, from 0. A function that runs out of memory leaves the set as it
 * was. Members that are passed in must not be part of the set that is changed, unless a function
 * allows it.
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_H

#include "base/prng.h"
#include "node/store/store.h"
#include "node/store/types/zset/zset_bound.h"

/* ---- reading: the object must be a sorted set ---- */

size_t zset_count(const struct object *zset);
/* False if the member is absent. */
bool zset_score(const struct object *zset, struct bytes member, double *score);
bool zset_rank(const struct object *zset, struct bytes member, size_t *rank, double *score);
/* How many entries lie before the bound. */
size_t zset_count_before(const struct object *zset, const struct zset_bound *bound);

struct zset_large;
struct order_leaf;

/* Walks over the entries in either direction. Borrowed from the set until the set changes. */
struct zset_cursor {
    const char *at; /* small set: where the next pair begins; going down: where it ends */
    const char *limit;
    const struct order_leaf *leaf; /* large set */
    uint32_t index;
    bool large;
    bool down; /* towards rank 0 */
};

/* Starts at the entry with that rank. If there is none, zset_next returns none. */
void zset_cursor_init(struct zset_cursor *cursor, const struct object *zset, size_t rank,
                      bool down);
/* False after the last entry. */
bool zset_next(struct zset_cursor *cursor, struct zset_entry *entry);

/* As keyspace_scan; a small set is visited in one call. The visitor gets each score in its stored
 * form, which zset_held_score converts. */
uint64_t zset_scan(const struct object *zset, uint64_t cursor, size_t budget, member_visitor *visit,
                   void *context);
/* Visits one random member; all are equally likely. */
void zset_random(const struct object *zset, struct prng *prng, member_visitor *visit,
                 void *context);
double zset_held_score(struct bytes score);

/* ---- changing ---- */

/* Which entries are applied: the options of ZADD. */
enum zset_condition {
    ZSET_ABSENT = 1 << 0,  /* only new members */
    ZSET_PRESENT = 1 << 1, /* only existing members */
    ZSET_GREATER = 1 << 2, /* existing members only if the score becomes greater */
    ZSET_LESS = 1 << 3,    /* existing members only if the score becomes less */
};

struct zset_change {
    const struct zset_entry *entries;
    size_t count;        /* at least 1 */
    unsigned conditions; /* enum zset_condition */
    bool *taken;         /* out, unless NULL: for each entry, whether it changed something */
    size_t added;        /* out: number of new members */
    size_t updated;      /* out: number of changed scores */
};

/* Adds members and changes scores, one entry after the other. Creates the set if need be. *out,
 * which may be NULL, is the set, or NULL if there is none. 0, TORC_ETYPE, TORC_ETOOBIG (over
 * CONTAINER_SIZE_MAX), TORC_ENOMEM. */
int keyspace_zset_add(struct keyspace *keys, struct bytes key, uint64_t hash,
                      struct zset_change *change, struct object **out) TORC_MUST_USE;

/* For the functions below the key must hold a sorted set. */

/* False if the member is absent. */
bool keyspace_zset_remove(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct bytes member);
/* Removes `count` entries from `rank` on. All of them must exist. */
void keyspace_zset_remove_ranks(struct keyspace *keys, struct bytes key, uint64_t hash, size_t rank,
                                size_t count);

/* ---- results: a sorted set without a key ---- */

/* Creates an empty set; NULL if there is no memory. Put entries into it in any order, then arrange
 * it. */
struct zset_large *zset_large_create(void);
void zset_large_destroy(struct zset_large *set); /* NULL is allowed */
size_t zset_large_count(const struct zset_large *set);
/* False if the member is absent. */
bool zset_large_score(const struct zset_large *set, struct bytes member, double *score);
/* Only before zset_large_arrange: adds a member, or changes its score. 0, TORC_ETOOBIG, TORC_ENOMEM
 * (nothing changed). */
int zset_large_put(struct zset_large *set, struct zset_entry entry) TORC_MUST_USE;
/* Sorts the entries. 0 or TORC_ENOMEM (nothing changed). */
int zset_large_arrange(struct zset_large *set) TORC_MUST_USE;
/* As zset_cursor_init, for an arranged set. */
void zset_cursor_init_large(struct zset_cursor *cursor, const struct zset_large *set, size_t rank,
                            bool down);
/* Stores the set under a key without an expiry, whatever the key held. The set must be arranged and
 * not empty; it is moved on success. *out may be NULL. 0 or TORC_ENOMEM (nothing changed). */
int keyspace_zset_store(struct keyspace *keys, struct bytes key, uint64_t hash,
                        struct zset_large *set, struct object **out) TORC_MUST_USE;

#endif
