/*
 * Tells an observer which keys are about to change, so that data that is derived from keys, such as
 * a search index, can follow. The observer hears of every change: by commands, by a replica's
 * effects, by an undo, by expiry and eviction, and by loading. The change may still fail, or be
 * undone. Pure.
 *
 * A keyspace that is not observed costs one test. In an observed keyspace, a filter keeps most keys
 * with other prefixes from the observer, without a lock.
 */
#ifndef TORC_NODE_STORE_KEYS_OBSERVER_H
#define TORC_NODE_STORE_KEYS_OBSERVER_H

#include "node/store/store.h"

#include <stdatomic.h>

#define PREFIX_FILTER_DEPTH 16 /* bytes of a key that the filter looks at */

/* Prefixes are hashed into eight groups. Bit g of bytes[i][b] is set if a prefix of group g has
 * byte b at position i. Zeroed = no prefixes. */
struct prefix_filter {
    uint8_t bytes[PREFIX_FILTER_DEPTH][256];
    uint8_t ended[PREFIX_FILTER_DEPTH]; /* groups with a prefix that ends before this position */
    uint32_t counts[PREFIX_FILTER_DEPTH][256 + 1]
                   [8]; /* of the prefixes behind each of those bits */
};

void prefix_filter_add(struct prefix_filter *filter, struct bytes prefix);
void prefix_filter_remove(struct prefix_filter *filter, struct bytes prefix); /* which it has */

/* The callbacks run under the slot's lock, on any thread. They must not wait, nor change keys. */
struct key_observer {
    /* The key may have one of the prefixes. It may also go although `deletes` is false. */
    void (*key_will_change)(struct key_observer *observer, struct keyspace *keys, uint16_t slot,
                            struct bytes key, uint64_t hash, bool deletes);
    /* Any keys may go or come, without a call for each. */
    void (*all_will_change)(struct key_observer *observer, struct keyspace *keys, uint16_t slot);
    bool ignores_strings; /* it need not hear of a string that is created, replaced or deleted */

    /* Derived data follows its keys with a delay. The observer reports here what that means for the
     * store's memory; any thread. */
    _Atomic uint32_t freeing;   /* not 0: many deleted keys still have derived data */
    _Atomic bool is_compacting; /* store_compact_derived sets it, and the observer clears it */

    /* private; any thread */
    _Atomic bool has_prefixes;
    _Atomic uint8_t groups[PREFIX_FILTER_DEPTH][256];
    _Atomic size_t derived_bytes;
};

/* Borrows the observer, which may be NULL. Only while no other thread uses the store. */
void store_set_observer(struct store *store, struct key_observer *observer);
/* Replaces the prefixes, on one thread at a time. Prefixes that stay are observed without a gap. A
 * new prefix is certain to be observed in a keyspace only after the next keyspace_observe. */
void observer_set_prefixes(struct key_observer *observer, const struct prefix_filter *filter);
/* Reports the keyspace's changes from now on, until the observer has no prefix left. */
void keyspace_observe(struct keyspace *keys);

/* Adds to store_memory the bytes of derived data, which is freed along with its keys. Negative:
 * they were freed. Any thread. */
void store_account_derived(struct store *store, int64_t bytes);
/* The sum of those bytes. Any thread. */
size_t store_derived_memory(const struct store *store);
/* True while memory is about to be freed, because many deleted keys still have derived data. Any
 * thread. */
bool store_derived_is_freeing(const struct store *store);
/* Asks the observer to move its data out of nearly empty pages; with `false`, withdraws that. */
void store_compact_derived(struct store *store, bool is_wanted);
/* True until it has done so. */
bool store_derived_is_compacting(const struct store *store);

#endif
