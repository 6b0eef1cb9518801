/* Short ways to change and to look at the store, which only tests need. Free of Check, so that the
 * fuzzers and the simulators can use them too. */
#ifndef TORC_TESTS_UNIT_STORE_SHORTCUTS_H
#define TORC_TESTS_UNIT_STORE_SHORTCUTS_H

#include "node/store/keys/databases.h"
#include "node/store/types/hash/hash.h"

/* As keyspace_hash_put, for a field that never expires. */
static inline int keyspace_hash_set(struct keyspace *keys, struct bytes key, uint64_t hash,
                                    struct bytes field, struct bytes value, bool *added,
                                    struct object **out)
{
    return keyspace_hash_put(keys, key, hash, &(struct hash_field){field, value, 0}, added, out);
}

static inline size_t databases_expiry_count(struct keyspace *all)
{
    size_t count = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        count += keyspace_expiry_count(keys);
    }
    return count;
}

#endif
