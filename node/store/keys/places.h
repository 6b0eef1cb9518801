/*
 * Walks a slot's keys by their *places*. A key's place is the cursor at which a scan of all
 * databases reaches it (databases.h). It depends only on the database and the name, so a range of
 * places has the same keys in every copy. Pure; the caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_PLACES_H
#define TORC_NODE_STORE_KEYS_PLACES_H

#include "node/store/keys/databases.h"

#define PLACES_END ((uint64_t)DATABASES_MAX << DATABASE_SHIFT) /* behind all places */

/* A key that a walk has found. */
struct placed_key {
    struct keyspace *keys;
    const struct object *object;
    uint64_t hash, place;
};

struct places_walk {
    uint64_t from, to; /* `to` is not included */
    size_t budget;     /* bytes (object_weight), which the last key may exceed */
    void (*visit)(void *context, const struct placed_key *key); /* must not change any key */
    void *context;
};

uint64_t place_of(unsigned database, uint64_t hash);
/* Visits the keys of the range until the budget or the database of `from` ends. Returns where to go
 * on: each key before that place was visited once. The result is above `from`, and at most `to`. */
uint64_t places_visit(struct keyspace *all, const struct places_walk *walk);

#endif
