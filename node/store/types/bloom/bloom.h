/*
 * Bloom filters as the values of keys: changes that the journal, snapshots and the memory account
 * must know of, and the chunks of BF.SCANDUMP. filter.h has the data structure. Pure; the caller
 * holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_TYPES_BLOOM_BLOOM_H
#define TORC_NODE_STORE_TYPES_BLOOM_BLOOM_H

#include "node/store/store.h"
#include "node/store/types/bloom/filter.h"

const struct filter *object_filter(const struct object *object);

/* Creates an empty filter, and replaces what the key held. Errors as keyspace_bloom_put. */
int keyspace_bloom_create(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct filter_shape shape) TORC_MUST_USE;
/* As filter_insert. `object` is the filter at the key with this hash. */
int keyspace_bloom_insert(struct keyspace *keys, const struct object *object, uint64_t hash,
                          struct item_hash item) TORC_MUST_USE;

/* A part of a filter. Dumps, the pieces of a refill and chunks all have this form. */
struct bloom_part {
    struct filter_shape shape;
    uint64_t items;
    uint32_t offset;    /* of `bytes` in the filter */
    struct bytes bytes; /* borrowed */
};

/* Appends a chunk with the filter's bytes from `from` up to `to`. */
void bloom_write_chunk(const struct filter *filter, size_t from, size_t to, struct buf *out);
/* 0; TORC_EVERSION: this is no chunk of Torc; TORC_ECORRUPT. */
int bloom_read_chunk(struct bytes chunk, struct bloom_part *out) TORC_MUST_USE;
/* Creates a filter from its first part, and replaces what the key held. 0, TORC_ECORRUPT,
 * TORC_ENOMEM; on failure nothing changed. */
int keyspace_bloom_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                       const struct bloom_part *part, uint64_t expire_at_ms) TORC_MUST_USE;
/* Adds the bytes of a later part that the filter lacks. 0; TORC_ECORRUPT: the part is of another
 * filter, or a part before it is missing; TORC_ENOMEM. On failure nothing changed. */
int keyspace_bloom_extend(struct keyspace *keys, const struct object *object, uint64_t hash,
                          const struct bloom_part *part) TORC_MUST_USE;

#endif
