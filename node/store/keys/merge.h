/*
 * Builds a slot from a part of its old keys and from new ones, for a refill that sends only the
 * keys that differ. It notes which old keys stay, and changes none of them before merge_finish.
 * Nobody else may change them meanwhile. Pure; the caller holds the slot's lock.
 *
 *      result = the old keys in *kept* ranges of places, without the *outdated* ones; the new keys
 *
 * Both sets of keys are given by their keyspace of database 0.
 */
#ifndef TORC_NODE_STORE_KEYS_MERGE_H
#define TORC_NODE_STORE_KEYS_MERGE_H

#include "node/store/store.h"

struct merge;

/* Places (places.h), and how many old keys they have. */
struct merge_range {
    uint64_t from, to; /* `to` is not included */
    size_t key_count;
};

/* NULL without memory. */
struct merge *merge_create(struct keyspace *old, struct keyspace *incoming);
void merge_destroy(struct merge *merge);
/* The bytes of its notes. */
size_t merge_memory(const struct merge *merge);

/* Keeps the old keys of the range. No new key may have one of their names yet. False: there is no
 * memory, or the range overlaps a kept one. */
bool merge_keep(struct merge *merge, struct merge_range range) TORC_MUST_USE;
/* Call it for each new key that arrives or is deleted. A kept key of that name must not stay. */
void merge_outdate(struct merge *merge, unsigned database, struct bytes key, uint64_t hash);

/* How many old keys will stay. */
size_t merge_kept_count(const struct merge *merge);
/* How many keys merge_finish will delete or move. */
size_t merge_change_count(const struct merge *merge);
/* True if the notes are whole, and the result will have so many keys. */
bool merge_will_have(const struct merge *merge, uint64_t key_count);

typedef void merge_visitor(void *context, struct keyspace *keys, uint64_t hash);
/* Deletes the old keys that do not stay, and moves the new keys beside the others. `moved` hears of
 * each of those. 0, or TORC_ENOMEM: the slot is then neither the old one nor the new one. */
int merge_finish(struct merge *merge, merge_visitor *moved, void *context) TORC_MUST_USE;

#endif
