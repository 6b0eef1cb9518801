/*
 * The names, types and expiry times of a keyspace's keys, for KEYS, SCAN, DBSIZE and RANDOMKEY. A
 * view can hide the changes of an undecided transaction, which the keyspace's journal could still
 * undo. A view is valid until the keyspace changes. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_KEY_VIEW_H
#define TORC_NODE_STORE_KEYS_KEY_VIEW_H

#include "node/store/store.h"

struct changed_key;
struct table;

struct viewed_key {
    struct bytes name;
    const char *type;      /* as TYPE says it; NULL = the key is absent */
    uint64_t expire_at_ms; /* 0 = never */
};

/* Zeroed = a view without keys. */
struct key_view {
    size_t count; /* of keys, including expired keys */
    struct table *table;
    struct changed_key *changed; /* a hash table of keys that override `table`; NULL = none */
    size_t capacity;             /* of `changed` */
};

/* Views the keys as they are. */
void key_view_init(struct key_view *view, struct keyspace *keys);
/* Views the keys as they were when the journal began. Takes time and memory in proportion to the
 * journal. 0 or TORC_ENOMEM. */
int key_view_init_committed(struct key_view *view, struct keyspace *keys) TORC_MUST_USE;
void key_view_deinit(struct key_view *view);

/* As keyspace_scan, with the same cursors. Keys that the journal has changed do not count towards
 * the budget. */
typedef void viewed_key_visitor(void *context, const struct viewed_key *key);
uint64_t key_view_scan(const struct key_view *view, uint64_t cursor, size_t budget,
                       viewed_key_visitor *visit, void *context);
/* A random key; all are equally likely. The view must not be empty. */
struct viewed_key key_view_random(const struct key_view *view, struct prng *prng);

/* For prefetching: lists the addresses of the objects that a scan meets first, `count_max` at most.
 * Returns how many. It does not read the objects. */
size_t keyspace_first_objects(struct keyspace *keys, const void **out, size_t count_max);

#endif
