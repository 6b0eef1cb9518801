/* What a node does to evict, for a store that one thread has to itself. */
#ifndef TORC_TESTS_UNIT_STORE_EVICT_STEP_H
#define TORC_TESTS_UNIT_STORE_EVICT_STEP_H

#include "base/limits.h"
#include "node/store/eviction/evictor.h"
#include "node/store/store.h"

/* One step: looks at some keys, or claims one. The object to delete, in *keys; NULL if there is
 * none yet. The store must have keys. */
static inline const struct object *evict_step(struct evictor *evictor, struct store *store,
                                              struct keyspace **keys)
{
    if (evictor_must_look(evictor)) {
        const unsigned slot = victim_walk_slot(&evictor->walk, store, NULL);
        evictor_look(evictor, store_keyspace(store, (uint16_t)slot));
        return NULL;
    }
    *keys = store_keyspace(store, (uint16_t)evictor_choose(evictor, store));
    const struct object *victim = evictor_claim(evictor, keys);
    if (evictor_due(evictor, store)) {
        store_fit_eviction(store, store_key_count(store));
    }
    return victim;
}

#endif
