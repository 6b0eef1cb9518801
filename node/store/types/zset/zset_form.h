/*
 * What the files of the sorted set type share: how a sorted set is stored, and its undo notes.
 * Internal to the store.
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_FORM_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_FORM_H

#include "node/store/keys/keyspace.h"
#include "node/store/types/packed.h"
#include "node/store/types/zset/zset_large.h"

/* Stores a small set with that run under a key, whatever the key held. 0 or TORC_ENOMEM (nothing
 * changed). */
int zset_put_small(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t expire_at_ms,
                   const struct packed *run) TORC_MUST_USE;

/* Before elements change: see journal.h. */
void journal_zset_add(struct keyspace *keys, struct bytes key, uint64_t hash,
                      const struct zset_change *change);
void journal_zset_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t rank,
                         size_t count);

/* True if ZADD's options allow this change of a member's score; `before` is its present score. */
static inline bool zset_takes(unsigned conditions, bool present, double before, double score)
{
    if (!present) {
        return (conditions & ZSET_PRESENT) == 0;
    }
    return (conditions & ZSET_ABSENT) == 0 && score != before &&
           ((conditions & ZSET_GREATER) == 0 || score > before) &&
           ((conditions & ZSET_LESS) == 0 || score < before);
}

extern const struct rdb_format zset_rdb_format;

#endif
