#include "node/store/keys/observer.h"

#include "node/store/keys/keyspace.h"

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

void prefix_filter_add(struct prefix_filter *filter, struct bytes prefix)
{
    /* The group depends only on the prefix, so a new filter has the same bits for the prefix. */
    const uint8_t group = (uint8_t)(1u << key_hash(prefix) % 8);
    for (size_t i = 0; i < PREFIX_FILTER_DEPTH; i++) {
        if (i < prefix.size) {
            filter->bytes[i][(uint8_t)prefix.data[i]] |= group;
        } else {
            filter->ended[i] |= group;
        }
    }
}

void store_set_observer(struct store *store, struct key_observer *observer)
{
    store->observer = observer;
}

void observer_set_prefixes(struct key_observer *observer, const struct prefix_filter *filter)
{
    bool has_prefixes = false;
    for (size_t i = 0; i < PREFIX_FILTER_DEPTH; i++) {
        for (size_t byte = 0; byte < 256; byte++) {
            const uint8_t groups = filter->bytes[i][byte] | filter->ended[i];
            atomic_store_explicit(&observer->groups[i][byte], groups, memory_order_relaxed);
            has_prefixes = has_prefixes || groups != 0;
        }
    }
    atomic_store(&observer->has_prefixes, has_prefixes);
}

void keyspace_observe(struct keyspace *keys)
{
    assert(keyspace_store(keys)->observer != NULL);
    keys->is_observed = true;
}

void store_account_derived(struct store *store, int64_t bytes)
{
    atomic_fetch_add_explicit(&store->memory, (size_t)bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&store->observer->derived_bytes, (size_t)bytes, memory_order_relaxed);
}

size_t store_derived_memory(const struct store *store)
{
    return store->observer == NULL ? 0 : LOAD(store->observer->derived_bytes);
}

static inline void tell_observer(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    struct key_observer *observer = keyspace_store(keys)->observer;
    unsigned groups = 0xff;
    for (size_t i = 0; i < key.size && i < PREFIX_FILTER_DEPTH; i++) {
        groups &= LOAD(observer->groups[i][(uint8_t)key.data[i]]);
        if (groups == 0) {
            if (TORC_UNLIKELY(!LOAD(observer->has_prefixes))) {
                keys->is_observed = false;
            }
            return;
        }
    }
    observer->key_will_change(observer, keys, keys->slot, key, hash);
}

/* Not inlined, so that the usual path saves no registers. */
static __attribute__((noinline)) void announce_in_snapshot(struct keyspace *keys, struct bytes key,
                                                           uint64_t hash)
{
    snapshot_save_key(keys, key, hash);
    if (keys->is_observed) {
        tell_observer(keys, key, hash);
    }
}

void keyspace_announce_key(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    if (TORC_UNLIKELY(keys->has_snapshot)) {
        announce_in_snapshot(keys, key, hash);
    } else {
        tell_observer(keys, key, hash);
    }
}

void keyspace_announce_all(struct keyspace *keys)
{
    struct key_observer *observer = keyspace_store(keys)->observer;
    snapshot_save_all(keys);
    if (keys->is_observed && observer != NULL) { /* the observer goes before its store */
        observer->all_will_change(observer, keys, keys->slot);
    }
}
