#include "node/store/keys/observer.h"

#include "node/store/keys/keyspace.h"

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

static void count_prefix(struct prefix_filter *filter, struct bytes prefix, uint32_t change)
{
    /* The group depends only on the prefix, so a prefix that stays keeps its bits. */
    const unsigned group = key_hash(prefix) % 8;
    for (size_t i = 0; i < PREFIX_FILTER_DEPTH; i++) {
        const unsigned byte = i < prefix.size ? (uint8_t)prefix.data[i] : 256;
        uint8_t *groups = i < prefix.size ? &filter->bytes[i][byte] : &filter->ended[i];
        const uint32_t count = filter->counts[i][byte][group] += change;
        assert(count != UINT32_MAX);
        *groups = (uint8_t)(count > 0 ? *groups | 1u << group : *groups & ~(1u << group));
    }
}

void prefix_filter_add(struct prefix_filter *filter, struct bytes prefix)
{
    count_prefix(filter, prefix, 1);
}

void prefix_filter_remove(struct prefix_filter *filter, struct bytes prefix)
{
    count_prefix(filter, prefix, UINT32_MAX);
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
    /* Without prefixes, every write gets past its first byte, to end its keyspace's observation. */
    for (size_t byte = 0; byte < 256 && !has_prefixes; byte++) {
        atomic_store_explicit(&observer->groups[0][byte], 0xff, memory_order_relaxed);
    }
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

bool store_derived_is_freeing(const struct store *store)
{
    return store->observer != NULL && LOAD(store->observer->freeing) != 0;
}

void store_compact_derived(struct store *store, bool is_wanted)
{
    if (store->observer != NULL) {
        atomic_store(&store->observer->is_compacting, is_wanted);
    }
}

bool store_derived_is_compacting(const struct store *store)
{
    return store->observer != NULL && LOAD(store->observer->is_compacting);
}

static bool changes_only_a_string(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  enum key_change change)
{
    if (change == CHANGE_ANYHOW) {
        return false;
    }
    const struct object *old = keyspace_find(keys, key, hash);
    return old == NULL ? change == CHANGE_TO_STRING : object_type(old) == OBJECT_STRING;
}

/* Not inlined, so that the usual path of keyspace_announce_key saves no registers. */
static __attribute__((noinline)) void announce(struct keyspace *keys, struct bytes key,
                                               uint64_t hash, enum key_change change)
{
    struct key_observer *observer = keyspace_store(keys)->observer;
    if (keys->has_snapshot) {
        snapshot_save_key(keys, key, hash);
    }
    keys->is_observed = keys->is_observed && LOAD(observer->has_prefixes);
    unsigned groups = keys->is_observed ? 0xff : 0;
    for (size_t i = 0; groups != 0 && i < key.size && i < PREFIX_FILTER_DEPTH; i++) {
        groups &= LOAD(observer->groups[i][(uint8_t)key.data[i]]);
    }
    if (groups != 0 &&
        !(observer->ignores_strings && changes_only_a_string(keys, key, hash, change))) {
        observer->key_will_change(observer, keys, keys->slot, key, hash,
                                  change == CHANGE_TO_NOTHING);
    }
}

void keyspace_announce_key(struct keyspace *keys, struct bytes key, uint64_t hash,
                           enum key_change change)
{
    if (TORC_UNLIKELY(keys->has_snapshot || key.size == 0 ||
                      LOAD(keyspace_store(keys)->observer->groups[0][(uint8_t)key.data[0]]) != 0)) {
        announce(keys, key, hash, change);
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
