#include "node/store/keys/key_counts.h"

#include "node/store/keys/keyspace.h"

static const struct database *find_database(const struct store *store, unsigned number)
{
    assert(number < DATABASES_MAX);
    return atomic_load_explicit(&store->databases[number], memory_order_acquire);
}

struct counted_slots store_counted_slots(const struct store *store, unsigned database,
                                         unsigned word)
{
    const struct database *found = find_database(store, database);
    struct counted_slots slots = {0};
    if (found != NULL) {
        /* In this order: keyspace_recount clears `changed` last. */
        slots.changed = atomic_load_explicit(&found->counts.changed[word], memory_order_acquire);
        slots.filled = atomic_load_explicit(&found->counts.filled[word], memory_order_acquire);
    }
    return slots;
}

size_t store_counted_keys(const struct store *store, unsigned database, unsigned word,
                          uint64_t slots)
{
    const struct database *found = find_database(store, database);
    if (found == NULL) {
        return 0;
    }
    size_t count = 0;
    slots &= atomic_load_explicit(&found->counts.filled[word], memory_order_acquire);
    for (; slots != 0; slots &= slots - 1) {
        const unsigned slot = 64 * word + (unsigned)__builtin_ctzll(slots);
        count += atomic_load_explicit(&found->counts.keys[slot], memory_order_acquire);
    }
    return count;
}

bool keyspace_last_count(const struct keyspace *keys, size_t *count)
{
    const struct store *store = keyspace_store(keys);
    const unsigned database = keyspace_database(keys)->number;
    const unsigned word = keys->slot / 64;
    const uint64_t bit = UINT64_C(1) << keys->slot % 64;
    const bool has_changed = (store_counted_slots(store, database, word).changed & bit) != 0;
    *count = store_counted_keys(store, database, word, bit);
    return !has_changed;
}

void keyspace_recount(struct keyspace *keys)
{
    struct key_counts *counts = &keyspace_database(keys)->counts;
    const unsigned word = keys->slot / 64;
    const uint64_t bit = UINT64_C(1) << keys->slot % 64;
    if (keys->journaled ||
        (atomic_load_explicit(&counts->changed[word], memory_order_relaxed) & bit) == 0) {
        return;
    }
    const size_t count = keyspace_count(keys);
    assert(count <= UINT32_MAX);
    atomic_store_explicit(&counts->keys[keys->slot], (uint32_t)count, memory_order_release);
    if ((count > 0) != ((atomic_load(&counts->filled[word]) & bit) != 0)) {
        atomic_fetch_xor(&counts->filled[word], bit);
    }
    atomic_fetch_and(&counts->changed[word], ~bit);
}
