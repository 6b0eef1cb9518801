/*
 * A key's fingerprint covers its name, its expiry, and all that a refill would send of its value.
 * The digests of digest.h will not do for that: a client can make them collide, and they omit a
 * consumer's times. Source of the format: docs/internals/protocol.md, "Compared refills". Pure; the
 * caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_FINGERPRINT_H
#define TORC_NODE_STORE_KEYS_FINGERPRINT_H

#include "node/store/store.h"

/* The key of the hash function. It is the same in a whole cluster, and no client sees it. */
struct fingerprint_secret {
    uint64_t words[2];
};

/* False for a zeroed secret, which stands for none. */
static inline bool fingerprint_secret_is_set(const struct fingerprint_secret *secret)
{
    return secret->words[0] != 0 && secret->words[1] != 0;
}

/* The hash of a string's value, as its stub stores it. 0 without a secret. */
uint64_t fingerprint_hash_value(const struct fingerprint_secret *secret, struct bytes value);
/* It reads no flash. 0: the key has none, as when its value is lost. `scratch` is overwritten. */
uint64_t object_fingerprint(const struct fingerprint_secret *secret, const struct object *object,
                            uint64_t expire_at_ms, struct buf *scratch);

#endif
