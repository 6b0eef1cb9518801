/*
 * Moves values out of memory: those of the replicas' slots first, and then those of the primary
 * slots. The eviction policy chooses them, as if it evicted among the values that are in memory.
 */
#include "node/flash/flash_state.h"

#include "node/core/tenancy.h"
#include "node/os/clock.h"
#include "node/store/keys/compress.h"
#include "node/store/keys/databases.h"
#include "node/store/types/string/string_form.h"

#include <assert.h>

#define EXPIRY_MARGIN_MS 60000 /* a key that expires sooner is not worth a write */
#define NEEDED_MS 1000         /* so long a loaded value waits for whoever needed it */
#define FULL_NEEDED_MS 4       /* the same on a full node: the request may have ended */
#define MEMORY_SIZE_MIN 192    /* a value that has been compressed to less gains too little */
/* Limits of one search, in slots that it passes without a value to move. Once few of the replicas'
 * values are left in memory, a longer search for them would cost more than it gains. */
#define PRIMARY_STEPS_MAX 512
#define COPIED_STEPS_MAX 64
#define LAST_STEPS_MAX 16 /* after a whole round has found nothing */
#define URGENT_SEARCHES (SLOT_COUNT / PRIMARY_STEPS_MAX)
#define LOOK_STEPS 8  /* a look at EVICTOR_LOOK keys costs as much as passing so many slots */
#define SIZE_UNIT 256 /* of size_searched_in_vain; less than any value that moves */
#define ROUND_BYTES (256u * 1024) /* that a worker moves at least, before it looks at the clock */
#define ROUND_US 1000
#define DEBT_TIMES 2 /* a full file evicts so many bytes for each one that it takes */
#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

struct filter {
    struct evictor_filter base;
    const struct worker *thread;
    struct keep_rules rules;
    bool *has_found; /* set for each value that may move, now or soon */
    uint32_t now_ms; /* as in object_needed_ms */
    uint32_t needed_ms;
    bool is_forced;
    bool writes_kept;
};

/* ---- which values may move ---- */

bool mover_is_worth_writing(const struct worker *thread, struct keyspace *keys,
                            const struct object *object)
{
    const struct flash *flash = thread->node->flash;
    const size_t size = object_flash_size(object);
    const size_t key_size = object_key(object).size;
    if (size == 0 || size > FLASH_VALUE_SIZE_MAX || key_size > FLASH_KEY_SIZE_MAX ||
        record_size(key_size, size) > flash_page_size(&flash->file)) {
        return false;
    }
    if (LOAD(flash->is_forced)) { /* a short string that was edited would change its encoding */
        return size > EMBEDDED_SIZE_MAX || !object_is_edited(object);
    }
    return size >= FLASH_VALUE_SIZE_MIN &&
           (!object_is_compressed(object) || object_stored(object).size >= MEMORY_SIZE_MIN) &&
           !(object_expires(object) &&
             keyspace_expire_at_ms(keys, object) < thread->now_wall_ms + EXPIRY_MARGIN_MS);
}

/* A kept value is not written. But one that is in the file already may leave the memory again, or
 * reading such values would fill the memory without bound. */
static bool may_move(const struct filter *filter, struct keyspace *keys,
                     const struct object *object)
{
    if (object_has_stub(object)) {
        return !object_is_absent(object);
    }
    return mover_is_worth_writing(filter->thread, keys, object) &&
           (filter->writes_kept || !keep_rules_keep(&filter->rules, keyspace_number(keys),
                                                    object_key(object), object_expires(object)));
}

static bool spares(const struct evictor_filter *base, struct keyspace *keys,
                   const struct object *object)
{
    const struct filter *filter = (const struct filter *)base;
    if (!may_move(filter, keys, object)) {
        return true;
    }
    *filter->has_found = true;
    return object_has_stub(object) && object_needed_ms(object) != 0 &&
           filter->now_ms - object_needed_ms(object) < filter->needed_ms;
}

static bool spares_all(const struct evictor_filter *base, const struct keyspace *keys)
{
    const struct filter *filter = (const struct filter *)base;
    return keep_rules_of_database(&filter->rules, keyspace_number(keys)) == EVICT_NEVER &&
           !filter->writes_kept && !LOAD(filter->thread->node->flash->has_loaded_kept);
}

static struct filter filter_of(const struct worker *thread, bool *has_found)
{
    const struct flash *flash = thread->node->flash;
    const bool is_full = node_stored_memory(thread->node) > LOAD(thread->node->ledger.full_max);
    return (struct filter){.base = {.spares = spares, .spares_all = spares_all},
                           .thread = thread,
                           .has_found = has_found,
                           .rules = worker_keep_rules(thread),
                           .now_ms = flash_now_ms() | 1,
                           .needed_ms = is_full ? FULL_NEEDED_MS : NEEDED_MS,
                           .is_forced = LOAD(flash->is_forced)};
}

static enum flash_side side_of(const struct slot *slot)
{
    return slot->copy.role == COPY_PRIMARY ? SIDE_PRIMARY : SIDE_COPIED;
}

/* Nothing moves out of a slot whose transaction may have to be undone or committed. */
static bool is_at_rest(const struct slot *slot)
{
    struct prepared_effects prepared;
    return slot->copy.hold == NULL && !transactions_prepared(slot->copy.transactions, &prepared);
}

/* ---- one value ---- */

static void note_result(struct flash *flash, enum flash_side side, enum append_result result)
{
    if ((int)result != LOAD(flash->last_append[side])) {
        atomic_store(&flash->last_append[side], result);
    }
    if (side == SIDE_COPIED && (result == APPEND_BUSY || result == APPEND_LATER)) {
        atomic_store(&flash->copy_was_delayed, true);
    }
}

/* Adds the freed bytes to *freed. Slot lock held. */
static enum append_result move(struct node *node, const struct slot *slot, struct keyspace *keys,
                               const struct object *object, int64_t *freed)
{
    struct flash *flash = node->flash;
    if (object_has_stub(object)) {
        *freed += flash_unload(node, keys, object);
        return APPENDED;
    }
    const bool leads = side_of(slot) == SIDE_PRIMARY;
    if (flash_failure(node) != NULL || (!leads && !LOAD(flash->takes_copies))) {
        return APPEND_REFUSED;
    }
    struct stub stub;
    const size_t before = keyspace_memory(keys);
    const size_t savepoint = object_begin_read(object);
    const struct record record = {slot->copy.index, object_key(object), object_value(object)};
    const enum append_result result =
        flash_file_append(&flash->file, leads ? STREAM_PRIMARY : STREAM_COPIED, &record, &stub);
    if (result == APPENDED) {
        const struct fingerprint_secret secret = node_fingerprint_secret(node);
        stub.hash = fingerprint_hash_value(&secret, record.value);
    }
    object_end_read(savepoint);
    note_result(flash, side_of(slot), result);
    if (result == APPENDED) {
        keyspace_unload(keys, object, stub);
        stub_count(&stub, -1);
        *freed += flash_account(node, slot, keys, before);
        atomic_fetch_add(&flash->moved, 1);
        tenancy_want_census(node); /* on flash a value is neither rounded up nor compressed */
    }
    if (result == APPENDED && leads) {
        flash_note_primary_growth(flash, (int64_t)record.value.size);
    }
    /* Also for a value that finds no page: evictions must then free one. */
    if (result != APPEND_BUSY && LOAD(flash->is_full)) {
        atomic_fetch_add(&flash->debt, DEBT_TIMES * (int64_t)record.value.size);
    }
    return result;
}

enum flash_move flash_move_chosen(struct worker *thread, struct slot *slot, struct keyspace *keys,
                                  const struct object *object, uint64_t *freed)
{
    bool is_movable = false;
    const struct filter filter = filter_of(thread, &is_movable);
    if (spares(&filter.base, keys, object) || !is_at_rest(slot)) {
        return is_movable ? FLASH_IN_USE : FLASH_IMMOVABLE;
    }
    int64_t bytes = 0;
    switch (move(thread->node, slot, keys, object, &bytes)) {
    case APPEND_BUSY:
        return LOAD(thread->node->flash->file.is_stalled) ? FLASH_REFUSED : FLASH_BUSY;
    case APPEND_LATER:
        atomic_store(&thread->node->flash->rate_cost_a_key, true);
        return FLASH_REFUSED;
    case APPEND_REFUSED: return LOAD(thread->node->flash->is_full) ? FLASH_FULL : FLASH_REFUSED;
    case APPENDED: break;
    }
    *freed += bytes > 0 ? (uint64_t)bytes : 0;
    return FLASH_MOVED;
}

/* ---- searching ---- */

/* The keyspace whose values move. A slot that is being refilled has two. In a compared refill the
 * values that arrive move. In a whole refill those of the larger keyspace do, or the old values
 * could keep most of the memory. If they cannot move, the new copy needs about as much anyway. */
static struct keyspace *keys_of(const struct slot *slot)
{
    const size_t old_size = slot->copy.is_compared ? 0 : databases_memory(slot_keys(slot));
    return databases_memory(slot->incoming) > old_size ? slot->incoming : slot_keys(slot);
}

/* Returns the steps that it has taken. Slot lock held. */
static unsigned look_in_slot(struct worker *thread, struct flash_search *search, struct slot *slot)
{
    struct evictor *evictor = &search->evictor;
    _Atomic uint32_t *size_searched_in_vain =
        &thread->node->flash->size_searched_in_vain[slot->copy.index];
    const uint32_t size = (uint32_t)(databases_memory(keys_of(slot)) / SIZE_UNIT) + 1;
    const bool is_drawn = evictor->walk.visit == VISIT_DRAWN;
    const bool is_skipped = !search->has_found && size <= LOAD(*size_searched_in_vain);
    unsigned steps = 1;
    if (is_skipped) {
        evictor_skip(evictor);
    } else {
        steps = LOOK_STEPS * evictor_look(evictor, keys_of(slot));
    }
    /* A draw looks at too few keys to tell that a slot has no value to move. */
    if (evictor->walk.visit == VISIT_NONE && !is_drawn) {
        atomic_store_explicit(size_searched_in_vain, search->has_found ? 0 : size,
                              memory_order_relaxed);
    }
    return steps;
}

/* Returns the steps that it has taken. */
static unsigned look(struct worker *thread, struct flash_search *search, enum flash_side side)
{
    struct evictor *evictor = &search->evictor;
    struct victim_walk *walk = &evictor->walk;
    struct node *node = thread->node;
    if (walk->visit == VISIT_NONE) {
        search->has_found = LOAD(node->flash->is_forced);
    }
    const unsigned index = victim_walk_slot(walk, node->store, node->incoming_store);
    if (index == SLOT_COUNT) {
        walk->fruitless = SLOT_COUNT; /* no slot has keys */
        return 1;
    }
    struct slot *slot = &node->slots[index];
    unsigned steps = 1;
    const bool is_locked = slot_try_lock(slot);
    if (is_locked && side_of(slot) == side && is_at_rest(slot)) {
        steps = look_in_slot(thread, search, slot);
    } else {
        evictor_skip(evictor);
        /* Its values can move when its transaction ends. No key must be evicted meanwhile. */
        if (is_locked && side_of(slot) == side &&
            LOAD(thread->node->flash->size_searched_in_vain[slot->copy.index]) == 0) {
            search->passed_in_vain += search->passed_in_vain < SLOT_COUNT ? walk->fruitless : 0;
            walk->fruitless = 0;
        }
    }
    if (is_locked) {
        slot_unlock(slot);
    }
    return steps;
}

/* Moves the best candidate, if it still is one. */
static enum append_result take(struct worker *thread, struct evictor *evictor, enum flash_side side,
                               int64_t *freed)
{
    struct node *node = thread->node;
    struct slot *slot = &node->slots[evictor_choose(evictor, node->store)];
    enum append_result result = APPENDED;
    if (slot_is_busy(slot) || !slot_try_lock(slot)) {
        return result;
    }
    struct keyspace *keys = keys_of(slot);
    const struct object *object =
        side_of(slot) == side && is_at_rest(slot) ? evictor_claim(evictor, &keys) : NULL;
    if (object != NULL && !spares(evictor->filter, keys, object)) {
        result = move(node, slot, keys, object, freed);
    }
    slot_unlock(slot);
    return result;
}

struct moved {
    int64_t bytes;
    bool has_ended;  /* another search would not move more now */
    bool only_waits; /* a whole round has found nothing outside the slots that transactions hold */
};

/* Moves values of one side, until `wanted` bytes are freed or the search gives up. */
static struct moved search(struct worker *thread, enum flash_side side, int64_t wanted)
{
    struct flash *flash = thread->node->flash;
    struct flash_search *own = &flash_thread_of(thread)->searches[side];
    struct evictor *evictor = &own->evictor;
    struct victim_walk *walk = &evictor->walk;
    struct filter filter = filter_of(thread, &own->has_found);
    filter.writes_kept = side == SIDE_COPIED && LOAD(flash->moves_kept_copies);
    const unsigned steps_max = walk->fruitless >= SLOT_COUNT ? LAST_STEPS_MAX
                               : side == SIDE_COPIED         ? COPIED_STEPS_MAX
                                                             : PRIMARY_STEPS_MAX;
    enum append_result result = APPENDED;
    int64_t freed = 0;
    evictor_begin(evictor, node_eviction_order(thread->node));
    evictor->filter = &filter.base;
    evictor->keeps_keys = true;
    for (unsigned steps = 0; freed < wanted && result == APPENDED && steps < steps_max;) {
        const int64_t before = freed;
        if (evictor_must_look(evictor) &&
            !(evictor_has_candidates(evictor) && steps >= steps_max / 2)) {
            steps += look(thread, own, side);
        } else {
            result = take(thread, evictor, side, &freed);
            steps = freed > before ? 0 : steps + 1;
        }
    }
    evictor->filter = NULL;
    walk->fruitless = walk->fruitless < SLOT_COUNT ? walk->fruitless : SLOT_COUNT;
    const bool found_none = walk->fruitless == SLOT_COUNT;
    const bool found_one = freed > 0 || result != APPENDED;
    if (found_none != LOAD(flash->found_none[side]) && (found_none || found_one)) {
        atomic_store(&flash->found_none[side], found_none);
    }
    own->passed_in_vain = found_one || found_none ? 0 : own->passed_in_vain;
    return (struct moved){.bytes = freed,
                          .has_ended = found_none || result != APPENDED,
                          .only_waits = own->passed_in_vain >= SLOT_COUNT};
}

void mover_forget(struct flash *flash, unsigned slot_count)
{
    for (unsigned i = 0; i < slot_count; i++) {
        atomic_store(&flash->size_searched_in_vain[flash->aged_slot++ % SLOT_COUNT], 0);
    }
}

int64_t flash_make_room(struct worker *thread, int64_t wanted, bool is_urgent)
{
    struct moved moved = {0};
    for (unsigned left = is_urgent ? URGENT_SEARCHES : 1;
         left > 0 && moved.bytes == 0 && !moved.has_ended; left--) {
        moved = search(thread, SIDE_PRIMARY, wanted < ROUND_BYTES ? wanted : ROUND_BYTES);
    }
    return moved.bytes;
}

/* Slot lock held. */
static void move_used_in(struct worker *worker, struct slot *slot, struct keyspace *keys,
                         uint64_t hash)
{
    bool unused;
    const struct filter filter = filter_of(worker, &unused);
    for (; keys != NULL; keys = keyspace_next(keys)) {
        const struct object *object = keyspace_find_by_hash(keys, hash);
        int64_t freed = 0;
        if (object != NULL && (filter.is_forced || object_has_stub(object)) &&
            !spares(&filter.base, keys, object)) {
            (void)move(worker->node, slot, keys, object, &freed);
        }
    }
}

static void move_used(struct worker *worker)
{
    struct buf *used = &flash_thread_of(worker)->used;
    for (size_t at = 0; at < buf_size(used); at += sizeof(struct used_key)) {
        const struct used_key *key = (const struct used_key *)(buf_head(used) + at);
        struct slot *slot = &worker->node->slots[key->slot];
        if (slot_try_lock(slot)) {
            if (is_at_rest(slot)) {
                move_used_in(worker, slot, keys_of(slot), key->hash);
            }
            slot_unlock(slot);
        }
    }
    buf_reset(used, WORKER_BUFFER_KEPT);
}

/* A transaction ends sooner if the worker serves its requests than if it searches on. */
static bool may_pause(struct moved moved)
{
    return moved.has_ended || moved.only_waits;
}

void flash_step(struct worker *worker)
{
    struct node *node = worker->node;
    const bool is_forced = LOAD(node->flash->is_forced);
    move_used(worker);
    sample_after_growth(worker);
    for (uint64_t until_us = 0;;) {
        const int64_t excess =
            is_forced ? ROUND_BYTES : node_stored_memory(node) - LOAD(node->flash->memory_max);
        const int64_t wanted = excess < ROUND_BYTES ? excess : ROUND_BYTES;
        if (wanted <= 0) {
            return;
        }
        const struct moved copied = LOAD(node->flash->has_copies) || is_forced
                                        ? search(worker, SIDE_COPIED, wanted)
                                        : (struct moved){.has_ended = true};
        /* The last movable values are the hot ones. */
        struct moved primary = {.has_ended = LOAD(node->flash->has_few_movable)};
        if (!primary.has_ended && copied.bytes < wanted) {
            primary = search(worker, SIDE_PRIMARY, wanted - copied.bytes);
        }
        if ((may_pause(copied) && may_pause(primary)) || copied.bytes + primary.bytes >= excess ||
            is_forced) {
            return;
        }
        const uint64_t now_us = clock_monotonic_us();
        until_us = until_us == 0 ? now_us + ROUND_US : until_us;
        if (now_us >= until_us) {
            return;
        }
    }
}
