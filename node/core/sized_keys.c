#include "node/core/sized_keys.h"

#define RECENT_MS 10000                 /* a node makes room much sooner */
#define COUNT_MAX (SIZED_KEYS_BITS / 4) /* so that eviction soon finds other keys */

static uint64_t bit_of(uint64_t hash)
{
    return UINT64_C(1) << hash % 64;
}

static uint64_t word_of(uint64_t hash)
{
    return hash % SIZED_KEYS_BITS / 64;
}

void sized_keys_add(struct sized_keys *keys, uint64_t hash, uint64_t now_ms)
{
    /* A key that another thread adds meanwhile may be forgotten too. It then is an ordinary key. */
    const bool are_old = atomic_exchange(&keys->until_ms, now_ms + RECENT_MS) <= now_ms;
    if (are_old || atomic_load(&keys->count) >= COUNT_MAX) {
        atomic_store(&keys->count, 0);
        for (unsigned i = 0; i < SIZED_KEYS_BITS / 64; i++) {
            atomic_store_explicit(&keys->words[i], 0, memory_order_relaxed);
        }
    }
    if (!sized_keys_contain(keys, hash)) {
        atomic_fetch_or(&keys->words[word_of(hash)], bit_of(hash));
        atomic_fetch_add(&keys->count, 1);
    }
}

bool sized_keys_contain(const struct sized_keys *keys, uint64_t hash)
{
    return (atomic_load(&keys->words[word_of(hash)]) & bit_of(hash)) != 0;
}
