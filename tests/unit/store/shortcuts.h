/* Short ways to change and to look at the store, which only tests need. Free of Check, so that the
 * fuzzers and the simulators can use them too. */
#ifndef TORC_TESTS_UNIT_STORE_SHORTCUTS_H
#define TORC_TESTS_UNIT_STORE_SHORTCUTS_H

#include "node/store/keys/databases.h"
#include "node/store/keys/digest.h"
#include "node/store/types/hash/hash.h"
#include "node/store/value_type.h"

/* As keyspace_hash_put, for a field that never expires. */
static inline int keyspace_hash_set(struct keyspace *keys, struct bytes key, uint64_t hash,
                                    struct bytes field, struct bytes value, bool *added,
                                    struct object **out)
{
    return keyspace_hash_put(keys, key, hash, &(struct hash_field){field, value, 0}, added, out);
}

/* As hash_find. The value is valid until the next call. */
static inline bool hash_get(const struct object *object, struct bytes name, struct bytes *value)
{
    static struct number_scratch scratch;
    struct hash_field field = {0};
    const bool found = hash_find(object, name, &scratch, &field);
    *value = field.value;
    return found;
}

static inline size_t databases_expiry_count(struct keyspace *all)
{
    size_t count = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        count += keyspace_expiry_count(keys);
    }
    return count;
}

/* What one key adds to a digest of its keyspace, by the format in docs/internals/protocol.md. */
static inline uint64_t object_digest(const struct object *object, uint64_t expire_at_ms)
{
    struct digest_part whole = {0};
    const size_t savepoint = object_begin_read(object);
    value_type_of(object)->digest(object, &whole);
    object_end_read(savepoint);
    char parts[17] = {(char)object_type(object)};
    for (unsigned i = 0; i < 8; i++) {
        parts[1 + i] = (char)(expire_at_ms >> (8 * i));
        parts[9 + i] = (char)(whole.digest >> (8 * i));
    }
    return digest_bytes((struct bytes){parts, sizeof(parts)}, key_hash(object_key(object)));
}

#endif
