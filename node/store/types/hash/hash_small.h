/*
 * The small form of a hash: names and values alternate in a run (see element.h), and their expiry
 * times follow (see field_times.h). Only for hash.c and hash_type.c. Functions that return a result
 * give 0 or TORC_ENOMEM, and then nothing has changed.
 */
#ifndef TORC_NODE_STORE_TYPES_HASH_HASH_SMALL_H
#define TORC_NODE_STORE_TYPES_HASH_HASH_SMALL_H

#include "node/store/types/element.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/small.h"

/* Where a field is in the run. For an absent field: the empty range behind the last one. */
struct small_field {
    uint32_t at, value_at, end; /* offsets */
    uint32_t index;             /* among the fields */
};

static inline bool small_hash_fits(struct bytes name, struct bytes value)
{
    return name.size <= SMALL_MEMBER_SIZE_MAX && value.size <= SMALL_MEMBER_SIZE_MAX;
}

bool small_hash_find(const struct packed *run, struct bytes name, struct small_field *out);

/* Creates a hash of fields with different names, and replaces what the key held. */
int small_hash_create(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t expire_at_ms,
                      const struct hash_field *fields, uint32_t count) TORC_MUST_USE;
/* Writes a field where small_hash_find has pointed. */
int small_hash_put(struct keyspace *keys, struct place place, const struct small_field *where,
                   const struct hash_field *field) TORC_MUST_USE;
int small_hash_set_expiry(struct keyspace *keys, struct place place, struct bytes name,
                          uint64_t expire_at_ms) TORC_MUST_USE;
/* As keyspace_hash_remove and keyspace_hash_expire, but the caller deletes an empty hash. */
bool small_hash_remove(struct keyspace *keys, struct place place, struct bytes name);
size_t small_hash_expire(struct keyspace *keys, struct place place, uint64_t now_ms,
                         expired_fields_visitor *visit, void *context);

#endif
