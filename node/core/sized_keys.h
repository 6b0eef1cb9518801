/*
 * The keys whose sizes were asked for in the last few seconds. A large MGET will read them once it
 * has room for its reply, so the eviction that makes this room spares them. It is a Bloom filter
 * with one hash: it may contain other keys too. Pure; any thread.
 */
#ifndef TORC_NODE_CORE_SIZED_KEYS_H
#define TORC_NODE_CORE_SIZED_KEYS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define SIZED_KEYS_BITS (1u << 18)

/* Zeroed = empty. */
struct sized_keys {
    _Atomic uint64_t until_ms; /* monotonic clock */
    _Atomic uint32_t count;    /* of the bits that are set */
    _Atomic uint64_t words[SIZED_KEYS_BITS / 64];
};

/* Forgets the earlier keys if they are old, or too many to be spared. */
void sized_keys_add(struct sized_keys *keys, uint64_t hash, uint64_t now_ms);
/* Ask it only while sized_keys_are_recent. */
bool sized_keys_contain(const struct sized_keys *keys, uint64_t hash);

static inline bool sized_keys_are_recent(const struct sized_keys *keys, uint64_t now_ms)
{
    return now_ms < atomic_load(&keys->until_ms);
}

#endif
