#include "node/compression/walks.h"

#include "node/store/keys/compress.h"

#define YIELD_STEPS 64 /* over which the yield is averaged */
#define YIELD_MIN (WALK_STEP_BYTES / 16)
/* Shares of --memory */
#define HOT_SHARE 32     /* hot values may stay plain */
#define SKIPPED_SHARE 64 /* busy slots are worth another round */
#define LOCKED_SHARE 256 /* the guess for a slot whose size cannot be read */

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

/* ---- one step ---- */

struct finder {
    struct buf *found;
    bool wants_compressed;
};

static void find(void *context, const struct object *object)
{
    const struct finder *finder = context;
    if (finder->wants_compressed ? object_is_compressed(object) && !object_has_stub(object)
                                 : object_compressible(object).size > 0) {
        buf_append(finder->found, (const void *)&object, sizeof(const struct object *));
    }
}

static void take_plain(struct compressor *compressor, struct walk *walk, struct keyspace *keys,
                       const struct object *object)
{
    const struct bytes plain = compression_candidate(compressor->thread, keys, object);
    if (plain.size == 0) {
        return;
    }
    if (compressor->is_forced || !keyspace_is_hot(keys, object)) {
        compressor_compress(compressor, keys, object, plain);
    } else if (object_is_edited(object)) {
        return; /* its next edit would expand it at once */
    } else if (walk->takes_hot) {
        compressor_compress(compressor, keys, object, plain);
    } else {
        walk->hot_bytes += (int64_t)plain.size;
    }
}

/* Slot lock held. */
static int64_t step_in_slot(struct compressor *compressor, struct walk *walk, bool expands,
                            struct slot *slot)
{
    struct buf *found = &compressor->found;
    buf_reset(found, WORKER_BUFFER_KEPT);
    const struct key_visitor visitor = {find, &(struct finder){found, expands},
                                        .step_bytes = WALK_STEP_BYTES, .wants_incoming = true};
    struct keyspace *keys = key_walk_step(&walk->place, slot, &visitor);
    if (buf_size(found) == 0) {
        return 0;
    }
    if (!keyspace_may_compress(keys)) {
        walk->skipped_bytes += WALK_STEP_BYTES;
        return 0;
    }
    const size_t before = keyspace_memory(keys);
    const struct object *const *objects = (const struct object *const *)buf_head(found);
    for (size_t i = 0; i < buf_size(found) / sizeof(const struct object *); i++) {
        if (expands) {
            compressor_review(compressor, keys, objects[i]);
        } else {
            take_plain(compressor, walk, keys, objects[i]);
        }
    }
    return compressor_account(compressor, slot, keys, before);
}

static int64_t step(struct compressor *compressor, struct walk *walk, enum walk_goal goal)
{
    struct node *node = compressor->thread->node;
    struct slot *slot = &node->slots[walk->place.slot];
    if (!slot_try_lock(slot)) {
        walk->skipped_bytes += compression_limit(node) / LOCKED_SHARE;
        key_walk_skip_slot(&walk->place);
        return 0;
    }
    int64_t freed = 0;
    if (!slot->copy.is_loading && (goal == WALK_EXPAND || goal == walk_of_slot(slot))) {
        freed = step_in_slot(compressor, walk, goal == WALK_EXPAND, slot);
    } else {
        key_walk_skip_slot(&walk->place);
    }
    slot_unlock(slot);
    return freed;
}

void walk_whole_slot(struct compressor *compressor, struct slot *slot)
{
    struct walk walk = {.takes_hot = true};
    while (walk.place.slot == 0) {
        (void)step_in_slot(compressor, &walk, false, slot);
    }
}

/* ---- rounds ---- */

enum walk_need walk_need(const struct node *node, enum walk_goal goal, int fill)
{
    const struct walk *walk = &node->compression->walks[goal];
    const int next = LOAD(walk->next);
    const int present = LOAD(walk->present);
    const enum walk_need need = (enum walk_need)(next > present ? next : present);
    return need != NEED_NONE &&
                   (goal == WALK_EXPAND || (fill >= fill_for(goal) && compression_is_on(node)))
               ? need
               : NEED_NONE;
}

bool walk_is_promising(const struct node *node, enum walk_goal goal, int fill)
{
    return walk_need(node, goal, fill) == NEED_URGENT ||
           LOAD(node->compression->walks[goal].yield) >= YIELD_MIN;
}

/* False: no round is due. `present` is set first, so that walk_need never sees a gap. */
static bool begin_round(struct compression *shared, enum walk_goal goal)
{
    struct walk *walk = &shared->walks[goal];
    atomic_store(&walk->present, atomic_load(&walk->next));
    atomic_store(&walk->present, atomic_exchange(&walk->next, NEED_NONE));
    atomic_store(&walk->missed_bytes, 0);
    const bool is_due = LOAD(walk->present) != NEED_NONE;
    if (is_due && goal != WALK_EXPAND) {
        spin_lock(&shared->lock);
        kinds_recount(&shared->kinds);
        spin_unlock(&shared->lock);
    }
    return is_due;
}

static void end_round(const struct node *node, struct walk *walk)
{
    const int64_t limit = compression_limit(node);
    if (walk->skipped_bytes > limit / SKIPPED_SHARE) {
        /* Eviction goes on waiting only while rounds gain something: a slot may stay busy. */
        const bool is_urgent =
            LOAD(walk->present) == NEED_URGENT && walk->freed_bytes > limit / SKIPPED_SHARE;
        walk_ask(walk, is_urgent ? NEED_URGENT : NEED_TIDY);
    }
    /* The values that are really hot are soon read again, and become plain. */
    walk->takes_hot = walk->hot_bytes > limit / HOT_SHARE;
    if (!walk->takes_hot) {
        atomic_store(&walk->present, NEED_NONE);
    }
    walk->place = (struct key_walk){0};
    walk->hot_bytes = walk->skipped_bytes = walk->freed_bytes = 0;
}

int64_t walk_some(struct compressor *compressor, enum walk_goal goal, unsigned steps,
                  int64_t wanted)
{
    const struct node *node = compressor->thread->node;
    struct compression *shared = node->compression;
    struct walk *walk = &shared->walks[goal];
    /* While a dictionary is being trained, the walk would pass the values that it is for. */
    if (walk_need(node, goal, compressor->fill) == NEED_NONE ||
        (goal != WALK_EXPAND && LOAD(shared->is_training)) ||
        atomic_exchange(&shared->is_walking, true)) {
        return 0;
    }
    int64_t freed = 0;
    for (; steps > 0 && freed < wanted &&
           (LOAD(walk->present) != NEED_NONE || begin_round(shared, goal));
         steps--) {
        if (key_walk_find_keys(&walk->place, node)) {
            const int64_t more = step(compressor, walk, goal);
            const int64_t yield = LOAD(walk->yield);
            atomic_store_explicit(&walk->yield, yield + (more - yield) / YIELD_STEPS,
                                  memory_order_relaxed);
            walk->freed_bytes += more;
            freed += more;
        } else {
            end_round(node, walk);
        }
        if (goal != WALK_EXPAND) {
            compression_train_soon(compressor->thread);
        }
    }
    atomic_store(&shared->is_walking, false);
    return freed;
}
