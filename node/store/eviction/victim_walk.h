/*
 * Decides at which keys an evictor looks. Every key is looked at about once in a *round*, and any
 * few hundred keys in a row come from all slots in proportion. So a key's slot does not decide what
 * it is compared with. Pure; one thread.
 *
 * The walk is a series of *visits*, each to at most VISIT_KEYS neighbours in a keyspace. A round
 * visits each slot that has keys, in order. In between come *draws*, one for each VISIT_KEYS keys
 * that those visits leave out: see keys/surplus_list.h.
 *
 *      round       5     6           7     8           9            slots with keys
 *      draws          90    90  4711          90  90       90       large slots
 *
 * Only the round can tell that no key may be evicted. So its visit goes on while it has found no
 * such key, and draws become rare while they find none. A slot that has the only such keys would
 * then give just VISIT_KEYS of them in a round. So the visit also goes on if it is *alone*: there
 * is no key from another slot to compare with.
 */
#ifndef TORC_NODE_STORE_EVICTION_VICTIM_WALK_H
#define TORC_NODE_STORE_EVICTION_VICTIM_WALK_H

#include "node/store/keys/surplus_list.h"
#include "node/store/store.h"

#include <stdbool.h>
#include <stdint.h>

/* So many visits are chosen at once, so that their cache misses overlap. */
#define WALK_PLAN_VISITS 8u

enum visit_kind { VISIT_NONE, VISIT_OF_ROUND, VISIT_DRAWN };

struct victim_walk {
    struct prng prng;
    uint64_t dial;       /* chooses between the round and a draw, and what is drawn */
    unsigned round_slot; /* where the round is */
    unsigned fruitless;  /* slots that it has passed since the last key that may be evicted */
    unsigned vain_draws; /* in a row, without such a key */
    unsigned draws_wait; /* for so many visits of the round */
    uint64_t visits;     /* since this walk has counted the large slots */
    /* The next visits, the first one last. The slot SLOT_COUNT stands for the round's turn. */
    struct drawn_slot plan[WALK_PLAN_VISITS];
    unsigned plan_count;

    enum visit_kind visit;
    unsigned slot;     /* of that visit */
    double part;       /* of a draw: see struct drawn_slot */
    unsigned database; /* that the visit has reached */
    struct keyspace_visit {
        uint64_t first, cursor; /* it goes from `first` to the end, and then from 0 to `first` */
        size_t key_count;       /* that it has seen */
        size_t vain_count;      /* those of them that must not be evicted */
        bool has_begun, has_wrapped;
        bool has_found;   /* a key that may be evicted */
        bool is_complete; /* it is to see every key */
        bool is_alone;
    } in;
};

void victim_walk_init(struct victim_walk *walk, uint64_t seed);
/* The slot at which to look next; SLOT_COUNT if no slot has keys. `beside` may be NULL. */
unsigned victim_walk_slot(struct victim_walk *walk, const struct store *store,
                          const struct store *beside);
/* Where a drawn visit will begin, if its slot has one keyspace. */
struct walk_hint {
    uint16_t slot;
    uint64_t hash;
};
/* May be called before victim_walk_slot, by a caller that prefetches. If the walk has to choose its
 * next visits, it does so now. Returns the number of hints: 0 otherwise. */
unsigned victim_walk_plan(struct victim_walk *walk, const struct store *store,
                          struct walk_hint hints[WALK_PLAN_VISITS]);
/* In place of victim_walk_slot: the round goes on at that slot, and has passed those in between. */
void victim_walk_jump(struct victim_walk *walk, unsigned slot);
/* Ends the visit. */
void victim_walk_leave_slot(struct victim_walk *walk);
/* Forgets where it has found nothing, for a search that may take other keys than the last one. */
void victim_walk_forget_failures(struct victim_walk *walk);

/* ---- within a visit; slot lock held ---- */

/* The keyspace to look at, among those of the slot. NULL: the visit has ended. */
struct keyspace *victim_walk_keyspace(struct victim_walk *walk, struct keyspace *all);
/* Goes on to the next keyspace, and returns it. NULL: the visit has ended. */
struct keyspace *victim_walk_leave_keyspace(struct victim_walk *walk, struct keyspace *keys);

/* What a visitor has seen in one victim_walk_scan. */
struct walk_findings {
    unsigned victims; /* keys that may be evicted */
    unsigned others;
};
struct walk_visitor {
    keyspace_visitor *visit;
    void *context;
    const struct walk_findings *findings; /* `visit` counts them, from zero */
    /* A round only samples a large keyspace. With this flag, a round that has found nothing is
     * followed by one that looks at every key. */
    bool is_thorough;
    bool is_alone; /* it has no candidate, and many visits in a row have found none */
};
/* Visits the next VISIT_KEYS keys at most, and leaves the keyspace if that is enough. */
void victim_walk_scan(struct victim_walk *walk, struct keyspace *keys,
                      const struct walk_visitor *visitor);

#endif
