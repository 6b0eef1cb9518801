/*
 * Finds keys in a list that only grows, such as that of the keys which a transaction has written.
 * It catches up with the list when it is asked, so a list in which nobody looks costs nothing.
 * Pure; one owner.
 */
#ifndef TORC_REPLICATION_KEY_INDEX_H
#define TORC_REPLICATION_KEY_INDEX_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Zeroed = it has seen nothing of the list. */
struct key_index {
    uint64_t *hashes; /* open addressing; 0 = free */
    size_t capacity, count;
    size_t indexed; /* bytes of the list */
};

void key_index_deinit(struct key_index *index);
/* `list`: keys, bytes32 each. False only if the key is not among them. True also for a key with the
 * same 64-bit hash, and without memory. */
bool key_index_may_have(struct key_index *index, struct bytes list, struct bytes key);

#endif
