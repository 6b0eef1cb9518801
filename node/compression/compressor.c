#include "node/compression/compressor.h"

#include "node/core/tenancy.h"
#include "node/core/value_notes.h"
#include "node/os/thread.h"
#include "node/store/keys/compress.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

#define TALLY_BYTES (DICTIONARY_SIZE / 2) /* between two reports to the node's kinds */
#define MISSED_SHARE 256                  /* of --memory: so many plain bytes are worth a round */
/* A key is hot from its fourth use, if no other key has taken its place in `recent` meanwhile. */
#define USES_MASK 3u

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

static struct compression *shared_of(const struct compressor *compressor)
{
    return compressor->thread->node->compression;
}

/* ---- the thread's copy of the kinds ---- */

static void set_dictionary(struct compressor *compressor, unsigned kind,
                           struct dictionary *dictionary)
{
    if (dictionary != compressor->dictionaries[kind]) {
        if (dictionary != NULL) {
            dictionary_retain(dictionary);
        }
        if (compressor->dictionaries[kind] != NULL) {
            dictionary_release(compressor->dictionaries[kind]);
        }
        compressor->dictionaries[kind] = dictionary;
    }
}

static void exchange(struct compressor *compressor)
{
    struct compression *shared = shared_of(compressor);
    spin_lock(&shared->lock);
    for (unsigned i = 0; i < KINDS; i++) {
        const struct kind *kind = &shared->kinds.kinds[i];
        /* A tally says nothing about a dictionary that has come since. */
        if (kind->dictionary == compressor->dictionaries[i]) {
            kinds_watch(&shared->kinds, i, compressor->tallies[i]);
        }
        compressor->tallies[i] = (struct kind_tally){0};
        compressor->wants_samples[i] = kind->stage == KIND_SAMPLING;
        set_dictionary(compressor, i, kind->dictionary);
    }
    compressor->tallied_bytes = 0;
    compressor->version = shared->kinds.version;
    atomic_store(&shared->version, shared->kinds.version);
    spin_unlock(&shared->lock);
}

/* True if an exchange is due. That may replace the dictionary, so it is left to the caller. */
static bool watch(struct compressor *compressor, unsigned kind, struct bytes plain, size_t stored)
{
    struct compression *shared = shared_of(compressor);
    if (compressor->wants_samples[kind]) {
        spin_lock(&shared->lock);
        kinds_sample(&shared->kinds, kind, plain);
        const bool has_changed = compressor->version != shared->kinds.version;
        spin_unlock(&shared->lock);
        return has_changed;
    }
    compressor->tallies[kind].plain_bytes += plain.size;
    compressor->tallies[kind].stored_bytes += stored;
    compressor->tallied_bytes += plain.size;
    return compressor->tallied_bytes >= TALLY_BYTES;
}

static void watch_plain(struct compressor *compressor, unsigned kind, struct bytes plain)
{
    if (watch(compressor, kind, plain, plain.size)) {
        exchange(compressor);
    }
}

static struct compressor *create(struct worker *thread)
{
    struct compressor *compressor = calloc(1, sizeof(*compressor));
    if (compressor != NULL && (compressor->encoder = encoder_create()) == NULL) {
        free(compressor);
        return NULL;
    }
    if (compressor != NULL) {
        compressor->thread = thread;
    }
    return compressor;
}

struct compressor *compressor_begin(struct worker *thread)
{
    if (thread->compression->compressor == NULL &&
        (thread->compression->compressor = create(thread)) == NULL) {
        return NULL;
    }
    struct compressor *compressor = thread->compression->compressor;
    const struct compression *shared = shared_of(compressor);
    if (compressor->version != LOAD(shared->version)) {
        exchange(compressor);
    }
    compressor->is_on = compression_is_on(thread->node);
    compressor->is_forced = LOAD(shared->is_forced);
    compressor->fill = compression_fill(thread->node);
    compressor->began_ns = thread_cpu_ns();
    return compressor;
}

void compressor_end(struct compressor *compressor)
{
    struct node *node = compressor->thread->node;
    if (compressor->copied_freed != 0) {
        atomic_fetch_sub(&node->ledger.copied, compressor->copied_freed);
        compressor->copied_freed = 0;
    }
    for (enum walk_goal goal = 0; goal < WALKS; goal++) {
        struct walk *walk = &shared_of(compressor)->walks[goal];
        const int64_t missed = compressor->missed_bytes[goal];
        if (missed > 0 && LOAD(walk->next) != NEED_URGENT &&
            atomic_fetch_add(&walk->missed_bytes, missed) + missed >
                compression_limit(node) / MISSED_SHARE) {
            walk_ask(walk, NEED_URGENT);
        }
        compressor->missed_bytes[goal] = 0;
    }
    stat_add(&compressor->thread->stats.compress_ns, thread_cpu_ns() - compressor->began_ns);
}

void compressor_destroy(struct compressor *compressor)
{
    if (compressor != NULL) {
        for (unsigned kind = 0; kind < KINDS; kind++) {
            set_dictionary(compressor, kind, NULL);
        }
        encoder_destroy(compressor->encoder);
        buf_deinit(&compressor->late_notes);
        buf_deinit(&compressor->found);
        free(compressor);
    }
}

/* ---- single values ---- */

static bool may_be_evicted(const struct worker *thread, struct keyspace *keys,
                           const struct object *object)
{
    const struct keep_rules rules = worker_keep_rules(thread);
    return LOAD(thread->node->compression->is_forced) ||
           !keep_rules_keep(&rules, keyspace_number(keys), object_key(object),
                            keyspace_expire_at_ms(keys, object) != 0);
}

struct bytes compression_candidate(const struct worker *thread, struct keyspace *keys,
                                   const struct object *object)
{
    const struct bytes plain = object_compressible(object);
    /* A short string that was edited would lose its name for OBJECT ENCODING. */
    const bool is_long_enough =
        plain.size >= COMPRESS_SIZE_MIN ||
        (plain.size > 0 && LOAD(thread->node->compression->is_forced) && !object_is_edited(object));
    return is_long_enough && may_be_evicted(thread, keys, object) ? plain : (struct bytes){NULL, 0};
}

static unsigned kind_of_object(const struct compressor *compressor, const struct object *object,
                               struct bytes plain)
{
    return compressor->is_forced ? 0 : kind_of(object_type(object), object_key(object), plain);
}

/* `is_new`: the value tells what is being written. A walk's values would mislead the kind, since it
 * finds mostly those that did not shrink before. */
static void compress(struct compressor *compressor, struct keyspace *keys,
                     const struct object *object, struct bytes plain, bool is_new)
{
    const unsigned kind = kind_of_object(compressor, object, plain);
    if (kind == KIND_NOISE) {
        return;
    }
    struct dictionary *dictionary = compressor->dictionaries[kind];
    if (dictionary == NULL) {
        watch_plain(compressor, kind, plain);
        return;
    }
    const struct bytes small = dictionary_compress(dictionary, compressor->encoder, plain);
    const bool pays = compression_pays(plain.size, small.size) || compressor->is_forced;
    struct worker_stats *stats = &compressor->thread->stats;
    stat_add(pays ? &stats->compressed : &stats->not_compressed, 1);
    const bool is_due = is_new && watch(compressor, kind, plain, pays ? small.size : plain.size);
    if (pays) {
        keyspace_compress(keys, object, small);
        tenancy_want_census(compressor->thread->node);
    }
    if (is_due) {
        exchange(compressor);
    }
}

void compressor_compress(struct compressor *compressor, struct keyspace *keys,
                         const struct object *object, struct bytes plain)
{
    compress(compressor, keys, object, plain, false);
}

void compressor_review(struct compressor *compressor, struct keyspace *keys,
                       const struct object *object)
{
    /* Where other keys can be evicted, they make room for a key that must not depend on a ratio. */
    const int fill_max = !compressor->is_on                                 ? FILL_PRIMARY - 1
                         : may_be_evicted(compressor->thread, keys, object) ? FILL_ROOMY - 1
                                                                            : FILL_FULL;
    if (compressor->fill <= fill_max) {
        (void)keyspace_expand(keys, object);
    } else if (compressor->is_on && object_is_outdated(object)) {
        object = keyspace_expand(keys, object);
        compress(compressor, keys, object, object_compressible(object), false);
    }
}

int64_t compressor_account(struct compressor *compressor, const struct slot *slot,
                           const struct keyspace *keys, size_t before)
{
    const int64_t freed = (int64_t)before - (int64_t)keyspace_memory(keys);
    if (freed != 0 && walk_of_slot(slot) == WALK_COPIED && !slot->copy.is_loading) {
        compressor->copied_freed += freed;
    }
    return freed;
}

/* ---- notes ---- */

/* Counts a use of the key. True if the key is hot. */
static bool count_use(struct compressor *compressor, uint64_t hash)
{
    uint16_t *entry = &compressor->recent[hash % RECENT_KEYS];
    const unsigned tag = (uint16_t)(hash >> 16) & ~USES_MASK;
    const unsigned uses = (*entry & ~USES_MASK) == tag ? *entry & USES_MASK : 0;
    *entry = (uint16_t)(tag | (uses < USES_MASK ? uses + 1 : uses));
    return uses == USES_MASK && !compressor->is_forced;
}

/* In a node that is nearly full, a plain value costs other keys. So there is an allowance, and none
 * for replicas. */
static bool has_room_for_hot(struct compressor *compressor, const struct slot *slot,
                             const struct object *object)
{
    const enum walk_goal goal = walk_of_slot(slot);
    return compressor->fill < fill_for(goal) ||
           (goal == WALK_PRIMARY && compressor->is_on && compressor->fill <= FILL_FULL &&
            LOAD(shared_of(compressor)->expand_bytes) > 0 &&
            atomic_fetch_sub(&shared_of(compressor)->expand_bytes,
                             (int64_t)object_read_memory(object)) > 0);
}

/* For a value that stays plain because there is room. */
static void leave_plain(struct compressor *compressor, enum walk_goal goal,
                        const struct object *object, struct bytes plain)
{
    compressor->missed_bytes[goal] += (int64_t)plain.size;
    const unsigned kind =
        compressor->fill < FILL_SAMPLES ? KIND_NOISE : kind_of_object(compressor, object, plain);
    if (kind != KIND_NOISE && compressor->dictionaries[kind] == NULL) {
        watch_plain(compressor, kind, plain);
    }
}

static void take_note(struct compressor *compressor, const struct slot *slot,
                      const struct value_note *note)
{
    const struct object *object = keyspace_find_by_hash(note->keys, note->hash);
    if (object == NULL || object_has_stub(object)) {
        return;
    }
    if (object_is_compressed(object)) {
        if (!slot->copy.is_loading && count_use(compressor, note->hash) &&
            has_room_for_hot(compressor, slot, object)) {
            (void)keyspace_expand(note->keys, object);
        } else if (note->is_write) {
            compressor_review(compressor, note->keys, object); /* it may have lost its expiry */
        }
        return;
    }
    /* Each SETBIT or APPEND would expand and compress the whole value: wait until it is cold. */
    if (!note->is_write || !compressor->is_on ||
        (object_is_edited(object) && !compressor->is_forced)) {
        return;
    }
    const struct bytes plain = compression_candidate(compressor->thread, note->keys, object);
    const enum walk_goal goal = walk_of_slot(slot);
    if (plain.size > 0 && compressor->fill < fill_for(goal)) {
        leave_plain(compressor, goal, object, plain);
    } else if (plain.size > 0 && !count_use(compressor, note->hash)) {
        compress(compressor, note->keys, object, plain, true);
    }
}

/* False: the slot is busy. */
static bool try_note(struct compressor *compressor, struct slot *locked,
                     const struct value_note *note, int64_t freed[2])
{
    struct slot *slot = &compressor->thread->node->slots[keyspace_slot(note->keys)];
    assert(locked == NULL || locked == slot);
    if (locked == NULL && !slot_try_lock(slot)) {
        return false;
    }
    const bool is_free = keyspace_may_compress(note->keys);
    if (is_free) {
        const size_t before = keyspace_memory(note->keys);
        take_note(compressor, slot, note);
        freed[walk_of_slot(slot)] += compressor_account(compressor, slot, note->keys, before);
    }
    if (locked == NULL) {
        slot_unlock(slot);
    }
    return is_free;
}

void compressor_take_notes(struct compressor *compressor, struct slot *locked, int64_t freed[2])
{
    struct buf *notes = &compressor->thread->compression->notes;
    freed[WALK_COPIED] = freed[WALK_PRIMARY] = 0;
    for (size_t at = 0; at < buf_size(notes); at += sizeof(struct value_note)) {
        struct value_note *note = (struct value_note *)(buf_head(notes) + at);
        if (!try_note(compressor, locked, note, freed) && !note->is_late && locked == NULL) {
            note->is_late = true;
            buf_append(&compressor->late_notes, note, sizeof(*note));
        }
    }
    if (buf_size(notes) > 0) {
        compressor->notes_are_fruitless = freed[WALK_COPIED] <= 0 && freed[WALK_PRIMARY] <= 0;
    }
    buf_reset(notes, WORKER_BUFFER_KEPT);
}
