/*
 * Finds the biggest keys in the slots of which this node is the primary. Sampled commands find the
 * keys in use. For idle keys, each report scans a few more, so a node that nobody watches does not
 * scan. Any thread.
 */
#ifndef TORC_NODE_HOTKEYS_BIG_KEYS_H
#define TORC_NODE_HOTKEYS_BIG_KEYS_H

#include "node/core/key_walk.h"

#define BIG_KEYS_MAX 10
#define BIG_KEY_BYTES_MIN (64u * 1024)
#define BIG_KEY_NAME_SIZE_MAX 1024 /* names cannot be cut: keys are measured again by name */

struct big_key {
    uint64_t bytes;   /* as MEMORY USAGE */
    const char *type; /* as TYPE; static */
    uint16_t database;
    uint16_t name_size;
    char name[BIG_KEY_NAME_SIZE_MAX];
};

struct big_key_list {
    size_t count;
    struct big_key keys[BIG_KEYS_MAX];
};

/* Zeroed: empty. */
struct big_keys {
    struct spinlock lock;     /* may be taken under a slot's lock */
    struct big_key_list list; /* lock; in no order */
    _Atomic bool scanning;    /* the thread that sets it owns the next two fields */
    struct key_walk walk;
    size_t steps; /* slots and keys of the present report */
};

/* Lists the object if it is among the biggest. Its slot's lock is held. */
void big_keys_offer(struct big_keys *big, const struct keyspace *keys, const struct object *object);
/* The list as it is, in no order. */
void big_keys_copy(struct big_keys *big, struct big_key_list *out);
/* NULL if the list lacks the key. */
struct big_key *big_key_list_find(struct big_key_list *list, unsigned database, struct bytes name);
/* Measures the listed keys again, scans one more step, and returns the list, the biggest key first.
 * `slots` has SLOT_COUNT elements, and the caller holds none of their locks. */
void big_keys_report(struct big_keys *big, struct slot *slots, const struct key_groups *groups,
                     struct big_key_list *out);

#endif
