/*
 * Chooses what to evict. It walks over all keys (victim_walk.h), a few at each step, and remembers
 * the best candidates. Pure; one thread. The caller takes the slots' locks and knows what may be
 * deleted. A step looks at VISIT_KEYS keys at most, which is enough for several choices.
 *
 *      while (there must be room)
 *          if (evictor_must_look(e))
 *              lock the slot that victim_walk_slot says;  evictor_look(e, its keys), or
 *              evictor_skip(e)
 *          else
 *              lock the slot that evictor_choose says;  evictor_claim(e, its keys): delete what it
 *              returns, or go on
 *
 * For the keys of a slot, pass its keyspace of database 0. The evictor reaches the other databases
 * from there (see databases.h).
 */
#ifndef TORC_NODE_STORE_EVICTION_EVICTOR_H
#define TORC_NODE_STORE_EVICTION_EVICTOR_H

#include "node/store/eviction/victim_walk.h"
#include "node/store/store.h"

#include <stdbool.h>
#include <stdint.h>

#define EVICTOR_LOOK 8u /* keys that it looks at for each choice, as a rule */
/* Candidates kept for each queue. They last through eight visits whose keys are all in use. */
#define EVICTOR_BEST (8 * VISIT_KEYS / EVICTOR_LOOK)

struct evictor_candidate {
    uint64_t hash;
    uint64_t expire_at_ms; /* the evictor needs it only for EVICTION_TTL */
    uint32_t stamp;        /* as seen; a different stamp now: accessed since, no candidate */
    uint32_t size;         /* about its bytes in memory */
    uint16_t slot;
    uint16_t database;
    uint16_t lot; /* the evictor draws it, for the random policies */
    bool expires;
};

/* Says which keys must not be evicted, in place of the policy. The policy still orders the rest. */
struct evictor_filter {
    bool (*spares)(const struct evictor_filter *filter, struct keyspace *keys,
                   const struct object *object);
    /* True only if it spares every key of the keyspace, which is then passed without a look. */
    bool (*spares_all)(const struct evictor_filter *filter, const struct keyspace *keys);
    bool is_thorough; /* see struct walk_visitor. A search without a filter always is */
};

/* What a search does with the keys that are evicted only if no other key may be. */
enum last_resorts { LAST_RESORTS_UNSEEN, LAST_RESORTS_SPARED, LAST_RESORTS_TAKEN };

struct evictor {
    enum eviction_policy policy;
    struct victim_walk walk;
    unsigned passed;       /* visits since the last choice */
    unsigned looked, seen; /* keys for the next choices: all; of the queue that must give */
    float small_seen;      /* recent share of the small queue among the bytes seen */
    float window_bytes;    /* of the keys over which that share is counted */
    uint32_t evicted;      /* keys evicted since the last evictor_due */
    bool has_renewed;      /* the main queue has kept a chosen key since the last eviction */
    unsigned best_count[2];
    /* Of the small queue, or of all keys; and of the main queue. The most urgent one is last. */
    struct evictor_candidate best[2][EVICTOR_BEST];
    struct evictor_candidate chosen;
    const struct evictor_filter *filter; /* set by the caller; NULL: the policy alone decides */
    unsigned passed_over;                /* keys that it has spared since the last choice */
    /* Set by a caller that only moves the chosen value elsewhere, so the key is not remembered as
     * evicted. */
    bool keeps_keys;
    /* Set by a caller that evicts from only a part of the keys, such as a tenant's. That part turns
     * over at its own pace. So its evictions make no key overdue, and it takes no key for that. */
    bool ignores_turnover;
    /* A whole round found only spared keys, and no evictable key was seen since. */
    bool lacks_victims;
    bool has_seen_victim; /* a key that may be evicted, since evictor_begin_search */
    /* For the caller: so many more rounds may find nothing only because it has skipped a slot. */
    unsigned doubtful_rounds;
    enum last_resorts last_resorts; /* for the caller */
    uint64_t recheck_at_ms; /* for the caller: when it next doubts that there are no victims */
};

/* True for policies that evict only keys with an expiry. */
static inline bool eviction_only_volatile(enum eviction_policy policy)
{
    return policy == EVICTION_TTL || policy == EVICTION_VOLATILE_LRU ||
           policy == EVICTION_VOLATILE_LFU || policy == EVICTION_VOLATILE_RANDOM;
}

void evictor_init(struct evictor *evictor, uint64_t seed);
/* Call before the steps. Forgets candidates that were found for another policy. */
void evictor_begin(struct evictor *evictor, enum eviction_policy policy);
/* For a search that may take other keys than the last one. Forgets what that has failed to find.
 * The candidates stay, or the first victim would be compared only with its neighbours. */
void evictor_begin_search(struct evictor *evictor);
bool evictor_has_candidates(const struct evictor *evictor);
/* True if the next step is to look at keys; false: to choose one. */
bool evictor_must_look(const struct evictor *evictor);
/* Ends the visit of a slot at which the caller may not look. */
void evictor_skip(struct evictor *evictor);
/* Looks at some keys, and moves on. Returns what that has cost: 1 for each EVICTOR_LOOK keys, and
 * at least 1. */
unsigned evictor_look(struct evictor *evictor, struct keyspace *all);
/* Chooses the best candidate for evictor_claim, and returns its slot. */
unsigned evictor_choose(struct evictor *evictor, const struct store *store);
/* The chosen object, which the caller now deletes, and in *keys the keyspace that has it. NULL if
 * it is gone, was accessed meanwhile, or gets another chance. */
struct object *evictor_claim(struct evictor *evictor, struct keyspace **keys);
/* True once so many keys were evicted that the caller should call store_fit_eviction. */
bool evictor_due(struct evictor *evictor, const struct store *store);

/* ---- the same steps for a caller that keeps keys and stamps itself, without a store ---- */

struct eviction; /* see keys/stamps.h */

/* In place of evictor_look: shows it those of EVICTOR_LOOK keys that may be evicted. */
void evictor_offer(struct evictor *evictor, const struct eviction *eviction,
                   const struct evictor_candidate *candidates, size_t count, uint64_t now_ms);
/* Sets evictor->chosen to the best candidate. False: there is none. */
bool evictor_pick(struct evictor *evictor, const struct eviction *eviction);
/* For the chosen key, if it is unchanged. 0: the caller now deletes it. Otherwise it gets another
 * chance, with this stamp. */
uint32_t evictor_judge(struct evictor *evictor, struct eviction *eviction);
/* True once so many keys were evicted that the caller should call eviction_resize. */
bool evictor_fit_is_due(struct evictor *evictor, const struct eviction *eviction);

#endif
