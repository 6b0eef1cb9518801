/*
 * A list of the slots that have more keys than eviction looks at in one visit, from which such a
 * slot is drawn in proportion to its *surplus*: the keys beyond VISIT_KEYS in each of its
 * keyspaces. See eviction/victim_walk.h. Internal to the store; a store shares it with the one
 * beside it. Any thread, without a lock: a list that is old, or half written, only makes a draw
 * less fair.
 *
 *      slot        7        90                        4711
 *      surplus     |--------|-------------------------|----|
 *      place       0              ^ draws slot 90          surplus_list.surplus
 */
#ifndef TORC_NODE_STORE_KEYS_SURPLUS_LIST_H
#define TORC_NODE_STORE_KEYS_SURPLUS_LIST_H

#include "node/store/store.h"

#include <stdatomic.h>
#include <stdint.h>

/* A visit begins with several cache misses, one after the other, so it should be long. But the keys
 * of a slot may all be in use, and a few such visits in a row must not use up the evictor's
 * candidates: see EVICTOR_BEST. */
#define VISIT_KEYS 32u

struct surplus_list {
    _Atomic bool is_counting;
    _Atomic uint64_t counted_ms; /* by eviction_now_ms; 0 = never */
    _Atomic uint32_t filled;     /* slots with keys, large or not */
    _Atomic uint32_t count;      /* of the entries */
    _Atomic uint64_t surplus;    /* of all entries */
    /* The slot, and above it the place at which its surplus ends. Not initialized beyond `count`.
     */
    _Atomic uint64_t entries[SLOT_COUNT];
};

struct drawn_slot {
    unsigned slot;
    double part; /* of the slot's surplus that lies before the place: from 0 to 1 */
};

/* An empty list, to be freed with free. NULL if there is no memory. */
struct surplus_list *surplus_list_create(void);
/* Lists the slots anew, unless another thread is doing so. `beside` may be NULL. It reads a cache
 * line of each keyspace that has keys. */
void surplus_list_count(const struct store *store, const struct store *beside);
/* The slot whose surplus has that place. The list must have had a surplus. */
struct drawn_slot surplus_list_draw(const struct surplus_list *list, double place);

static inline size_t surplus_of(size_t key_count)
{
    return key_count > VISIT_KEYS ? key_count - VISIT_KEYS : 0;
}

#endif
