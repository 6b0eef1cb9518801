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
        slots.sum = atomic_load_explicit(&found->counts.sums[word], memory_order_acquire);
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

size_t store_add_expiring(const struct store *store, unsigned database, unsigned word,
                          uint64_t slots, uint32_t expiring[64])
{
    const struct database *found = find_database(store, database);
    if (found == NULL || !store_has_volatile_keys(store)) {
        return 0;
    }
    size_t sum = 0;
    slots &= atomic_load_explicit(&found->filled[word], memory_order_relaxed);
    for (; slots != 0; slots &= slots - 1) {
        const unsigned bit = (unsigned)__builtin_ctzll(slots);
        const size_t count = table_expiry_count(&found->keyspaces[64 * word + bit].table);
        expiring[bit] += (uint32_t)count;
        sum += count;
    }
    return sum;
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
    const bool was_filled = (atomic_load(&counts->filled[word]) & bit) != 0;
    const size_t before = was_filled ? atomic_load(&counts->keys[keys->slot]) : 0;
    atomic_fetch_add(&counts->sums[word], count - before);
    atomic_store_explicit(&counts->keys[keys->slot], (uint32_t)count, memory_order_release);
    if ((count > 0) != was_filled) {
        atomic_fetch_xor(&counts->filled[word], bit);
    }
    atomic_fetch_and(&counts->changed[word], ~bit);
}
