#include "node/store/eviction/victim_walk.h"

#include "node/store/keys/databases.h"
#include "node/store/keys/keyspace.h"

/* 2^64 divided by the golden ratio. Its multiples are spread more evenly than random numbers: the
 * draws of a round seldom meet a key twice, and no slot has a long run of them by chance. */
#define GOLDEN_STEP UINT64_C(0x9e3779b97f4a7c15)
/* A keyspace may hold millions of keys that must not be evicted. The round gives it up after so
 * many, and the draws slow down after each so many. */
#define VAIN_KEYS_MAX 256u
#define VAIN_DRAWS_PER_WAIT (VAIN_KEYS_MAX / VISIT_KEYS)
#define DRAWS_WAIT_MAX 64u
/* The large slots are counted once in a round, but not more often than in so many visits. A walk
 * may rest for long, so they are also counted after so much time. */
#define COUNT_VISITS_MIN (SLOT_COUNT / 16)
#define COUNT_AGE_MAX_MS 1000

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

void victim_walk_init(struct victim_walk *walk, uint64_t seed)
{
    *walk = (struct victim_walk){.visit = VISIT_NONE};
    prng_init(&walk->prng, seed);
    walk->round_slot = (unsigned)prng_below(&walk->prng, SLOT_COUNT);
    walk->dial = prng_next(&walk->prng);
}

void victim_walk_forget_failures(struct victim_walk *walk)
{
    walk->fruitless = 0;
    walk->vain_draws = 0;
    walk->draws_wait = 0;
    walk->in.is_complete = false;
}

/* ---- from slot to slot ---- */

static void begin_visit(struct victim_walk *walk, enum visit_kind kind, unsigned slot)
{
    walk->visit = kind;
    walk->slot = slot;
    walk->database = 0;
    walk->in.has_begun = false;
    walk->in.has_found = false;
}

void victim_walk_jump(struct victim_walk *walk, unsigned slot)
{
    assert(slot < SLOT_COUNT);
    if (walk->visit != VISIT_OF_ROUND || walk->slot != slot) {
        walk->fruitless += (slot - walk->round_slot) % SLOT_COUNT;
        walk->round_slot = slot;
        begin_visit(walk, VISIT_OF_ROUND, slot);
    }
}

void victim_walk_leave_slot(struct victim_walk *walk)
{
    assert(walk->visit != VISIT_NONE);
    if (walk->visit == VISIT_OF_ROUND) {
        walk->round_slot = (walk->round_slot + 1) % SLOT_COUNT;
        walk->fruitless++;
        walk->draws_wait -= walk->draws_wait > 0;
    } else if (walk->in.has_found) {
        walk->vain_draws = 0;
    } else {
        walk->vain_draws += walk->vain_draws < DRAWS_WAIT_MAX * VAIN_DRAWS_PER_WAIT;
        walk->draws_wait = walk->vain_draws / VAIN_DRAWS_PER_WAIT;
    }
    walk->visit = VISIT_NONE;
}

static bool count_is_due(const struct victim_walk *walk, const struct store *store)
{
    const struct surplus_list *list = store->surplus_list;
    const uint64_t round = LOAD(list->filled) + LOAD(list->surplus) / VISIT_KEYS;
    return walk->visits >= round + COUNT_VISITS_MIN ||
           eviction_now_ms(store->eviction) - LOAD(list->counted_ms) >= COUNT_AGE_MAX_MS;
}

static uint64_t cursor_of_part(double part)
{
    return (uint64_t)(part * (double)TABLE_CURSOR_MAX);
}

/* Does nothing while visits are left, or while no draw is wanted. True if it has made a plan. */
static bool make_plan(struct victim_walk *walk, const struct surplus_list *list)
{
    const uint64_t surplus = atomic_load_explicit(&list->surplus, memory_order_acquire);
    if (walk->plan_count > 0 || surplus == 0 || walk->draws_wait > 0) {
        return false;
    }
    const uint64_t all = surplus + (uint64_t)LOAD(list->filled) * VISIT_KEYS;
    for (unsigned i = WALK_PLAN_VISITS; i-- > 0;) {
        walk->dial += GOLDEN_STEP;
        const double place = (double)(walk->dial >> 11) * 0x1p-53 * (double)all;
        walk->plan[i] = place < (double)surplus ? surplus_list_draw(list, place)
                                                : (struct drawn_slot){.slot = SLOT_COUNT};
    }
    walk->plan_count = WALK_PLAN_VISITS;
    return true;
}

unsigned victim_walk_plan(struct victim_walk *walk, const struct store *store,
                          struct walk_hint hints[WALK_PLAN_VISITS])
{
    if (walk->visit != VISIT_NONE || !make_plan(walk, store->surplus_list)) {
        return 0;
    }
    unsigned count = 0;
    for (unsigned i = WALK_PLAN_VISITS; i-- > 0;) {
        const struct drawn_slot *drawn = &walk->plan[i];
        if (drawn->slot != SLOT_COUNT) {
            hints[count++] =
                (struct walk_hint){.slot = (uint16_t)drawn->slot,
                                   .hash = cursor_of_part(drawn->part) << TABLE_CURSOR_SHIFT};
        }
    }
    return count;
}

/* Begins a drawn visit, unless it is the round's turn. */
static bool draw(struct victim_walk *walk, const struct surplus_list *list)
{
    (void)make_plan(walk, list);
    if (walk->plan_count == 0 || walk->draws_wait > 0) {
        return false;
    }
    const struct drawn_slot drawn = walk->plan[--walk->plan_count];
    if (drawn.slot == SLOT_COUNT) {
        return false;
    }
    begin_visit(walk, VISIT_DRAWN, drawn.slot);
    walk->part = drawn.part;
    return true;
}

static unsigned next_filled(const struct store *store, const struct store *beside, unsigned from)
{
    const unsigned slot = store_next_filled(store, from);
    return slot == from || beside == NULL ? slot : store_next_filled_before(beside, from, slot);
}

unsigned victim_walk_slot(struct victim_walk *walk, const struct store *store,
                          const struct store *beside)
{
    if (walk->visit != VISIT_NONE) {
        return walk->slot;
    }
    if (count_is_due(walk, store)) {
        surplus_list_count(store, beside);
        walk->visits = 0;
    }
    walk->visits++;
    if (draw(walk, store->surplus_list)) {
        return walk->slot;
    }
    unsigned slot = next_filled(store, beside, walk->round_slot);
    slot = slot < SLOT_COUNT ? slot : next_filled(store, beside, 0);
    if (slot < SLOT_COUNT) {
        victim_walk_jump(walk, slot);
    }
    return slot;
}

/* ---- within a slot ---- */

/* The keyspace that has the drawn part of the slot's surplus, or NULL. Leaves in walk->part where
 * that is in the keyspace. */
static struct keyspace *find_drawn(struct victim_walk *walk, struct keyspace *all)
{
    size_t of_slot = 0;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        of_slot += surplus_of(keyspace_count(keys));
    }
    double place = walk->part * (double)of_slot;
    for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
        const double surplus = (double)surplus_of(keyspace_count(keys));
        if (place < surplus) {
            walk->part = place / surplus;
            walk->database = keyspace_number(keys);
            return keys;
        }
        place -= surplus;
    }
    return NULL;
}

struct keyspace *victim_walk_keyspace(struct victim_walk *walk, struct keyspace *all)
{
    assert(walk->visit != VISIT_NONE);
    struct keyspace *keys = all;
    if (walk->visit == VISIT_DRAWN && !walk->in.has_begun) {
        keys = find_drawn(walk, all);
    } else if (walk->database != 0) {
        keys = keyspace_find_in(all, walk->database);
    }
    if (keys == NULL) {
        victim_walk_leave_slot(walk);
    }
    return keys;
}

struct keyspace *victim_walk_leave_keyspace(struct victim_walk *walk, struct keyspace *keys)
{
    struct keyspace *next = walk->visit == VISIT_OF_ROUND ? keyspace_next(keys) : NULL;
    if (next == NULL) {
        victim_walk_leave_slot(walk);
    } else {
        walk->database = keyspace_number(next);
        walk->in.has_begun = false;
    }
    return next;
}

static void begin_keyspace(struct victim_walk *walk, struct keyspace *keys,
                           const struct walk_visitor *visitor)
{
    const bool is_drawn = walk->visit == VISIT_DRAWN;
    uint64_t first = 0;
    if (is_drawn) {
        first = cursor_of_part(walk->part);
    } else if (table_count(&keys->table) > VISIT_KEYS) {
        first = table_cursor(prng_next(&walk->prng));
    }
    walk->in = (struct keyspace_visit){
        .first = first,
        .cursor = first,
        .has_begun = true,
        .is_complete = visitor->is_thorough && !is_drawn && walk->fruitless >= SLOT_COUNT,
        .is_alone = visitor->is_alone,
    };
}

static bool has_seen_enough(const struct victim_walk *walk)
{
    const struct keyspace_visit *in = &walk->in;
    if (in->has_wrapped && in->cursor >= in->first) {
        return true;
    }
    const bool searches_on = walk->visit == VISIT_OF_ROUND && (!in->has_found || in->is_alone);
    return !in->is_complete &&
           (searches_on ? in->vain_count >= VAIN_KEYS_MAX : in->key_count >= VISIT_KEYS);
}

void victim_walk_scan(struct victim_walk *walk, struct keyspace *keys,
                      const struct walk_visitor *visitor)
{
    struct keyspace_visit *in = &walk->in;
    if (!in->has_begun) {
        begin_keyspace(walk, keys, visitor);
    }
    /* A step is cut short at the end of the table. The next makes up for it. */
    const size_t budget = VISIT_KEYS - in->key_count % VISIT_KEYS;
    in->cursor = keyspace_scan(keys, in->cursor, budget, visitor->visit, visitor->context);
    in->key_count += visitor->findings->victims + visitor->findings->others;
    in->vain_count += visitor->findings->others;
    if (visitor->findings->victims > 0) {
        in->has_found = true;
        walk->fruitless = 0;
    }
    if (in->cursor == 0) {
        in->first = in->has_wrapped ? 0 : in->first;
        in->has_wrapped = true;
    }
    if (has_seen_enough(walk)) {
        (void)victim_walk_leave_keyspace(walk, keys);
    }
}
