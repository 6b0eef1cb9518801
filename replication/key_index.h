/*
 * A hash index over an append-only list of keys, such as the keys that a transaction has written.
 * The index is brought up to date at each lookup, so a list that nobody searches costs nothing.
 * Pure; one owner.
 */
#ifndef TORC_REPLICATION_KEY_INDEX_H
#define TORC_REPLICATION_KEY_INDEX_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Zeroed = nothing is indexed yet. */
struct key_index {
    uint64_t *hashes; /* open addressing; 0 = free */
    size_t capacity, count;
    size_t indexed; /* bytes of the list that are indexed */
};

void key_index_deinit(struct key_index *index);
/* `list` holds keys, bytes32 each. False only if the key is not in the list. False positives occur
 * for an equal 64-bit hash, and without memory. */
bool key_index_may_have(struct key_index *index, struct bytes list, struct bytes key);

#endif
