#include "node/search/feed.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/core/slots/prefetch.h"
#include "node/core/worker.h"
#include "node/index/entries/index.h"
#include "node/index/entries/index_prefetch.h"
#include "node/os/allocator.h"
#include "node/os/clock.h"
#include "node/requests/execute/write_backlog.h"
#include "node/search/catalog.h"
#include "node/search/index_room.h"
#include "node/search/search_state.h"
#include "node/search/served_slots.h"
#include "node/store/keys/databases.h"
#include "replication/copy_lock.h"

#define WORKER_STEP_US 400 /* a client may have to wait so long */
#define HELPER_STEP_US 2000
/* Keys, or parts of a rebuild. It ends a step if the clock stands still. */
#define STEP_TURNS_MAX 2048
#define KEY_WORK_STEPS 20000 /* to read or analyze one key on a worker: see base/meter.h */
#define SCAN_KEYS 64         /* looked at under one lock of a slot */
#define CLEAR_ENTRIES 16     /* removed at a time; one if that takes long */
#define KEYS_BYTES_KEPT 4096
#define UNACCOUNTED_MAX (256u * 1024) /* bytes that a step may add before it accounts for them */

struct step {
    struct worker *thread;
    struct search_index *index;
    struct search_thread *own;
    const struct feed_goal *goal;
    uint64_t now_ms; /* wall clock */
    uint64_t end_us; /* monotonic clock */
    unsigned turns;
    uint64_t indexed_keys, analyzed_fields;
    bool has_progressed;
    size_t unaccounted;     /* bytes, at most */
    struct index_need need; /* of the present key */
    enum index_room room;   /* for that need */
    struct feed_result result;
};

struct step_meter {
    struct meter meter; /* must be first */
    struct step *step;
};

/* Even a removal may take too long for a worker. */
static bool needs_helper(const struct search_index *index)
{
    return index->has_graph || index_has_large_entries(index->entries);
}

/* Returns false, for a caller that gives up. */
static bool note(struct step *step, enum feed_state state)
{
    step->result.state = state > step->result.state ? state : step->result.state;
    return false;
}

/* False: the step must end. A step that has only met locked slots is not repeated at once. */
static bool take_turn(struct step *step)
{
    if (step->result.state >= FEED_MORE) {
        return false;
    }
    if (step->turns++ > 0 &&
        (step->turns > STEP_TURNS_MAX || clock_monotonic_us() >= step->end_us)) {
        return note(step, step->has_progressed ? FEED_MORE : FEED_BLOCKED);
    }
    return true;
}

/* Locks a slot to read one key, or all keys if `key` is NULL. NULL if that is not possible now. */
static struct slot *lock_slot(struct step *step, uint16_t number, const struct bytes *key)
{
    struct slot *slot = &step->thread->node->slots[number];
    if (!slot_try_lock(slot)) {
        (void)note(step, FEED_BLOCKED);
        return NULL;
    }
    struct copy *copy = &slot->copy;
    if (copy->stage == COPY_HELD &&
        !(key == NULL ? copy_may_read_all(copy) : copy_may_read(copy, *key))) {
        slot_unlock(slot);
        (void)note(step, FEED_BLOCKED);
        step->result.held_slot =
            step->result.held_slot == SLOT_COUNT ? number : step->result.held_slot;
        return NULL;
    }
    served_slots_note_indexed(step->thread->node, slot);
    return slot;
}

/* ---- one key ---- */

/* Each time a document's buffer grows, it is copied, and its old pages stay resident. The ledger
 * purges only above the ceiling, which leaves no room for the next copy of a large document. */
static void purge_if_large(const struct worker *thread, size_t working)
{
    const int64_t limit = (int64_t)ledger_watermark(thread->node, WATERMARK_LIMIT);
    if (thread->is_helper && limit != 0 && (int64_t)working > budget_allowance(limit)) {
        allocator_purge_fully();
    }
}

/* `more` is what is about to be allocated beside the thread's document. */
static bool has_room(struct step *step, struct index_need more)
{
    const size_t working = document_memory(&step->own->document) + more.working;
    if (working > step->need.working + UNACCOUNTED_MAX) {
        purge_if_large(step->thread, working);
        ledger_grow(step->thread->node, working - step->need.working);
    }
    step->need.growth = more.growth;
    step->need.working = working;
    step->room = index_room_judge(step->index, step->need);
    return step->room == INDEX_ROOM_FREE;
}

static bool show_progress(struct meter *meter, enum meter_need need, uint64_t bytes)
{
    (void)need;
    (void)bytes;
    activity_advance(&((struct step_meter *)meter)->step->thread->activity);
    meter->steps_left = KEY_WORK_STEPS;
    return true;
}

/* A helper goes on with a document as long as that has room. */
static bool check_document(struct meter *meter, enum meter_need need, uint64_t bytes)
{
    struct step *step = ((struct step_meter *)meter)->step;
    return step->room == INDEX_ROOM_FREE && has_room(step, (struct index_need){.working = bytes}) &&
           show_progress(meter, need, bytes);
}

/* Copies the key's fields into the thread's document, and unlocks the slot. The results are those
 * of document_read. */
static int read_and_unlock(struct step *step, struct slot *slot, struct index_key *key,
                           uint64_t hash, bool is_found)
{
    struct node *node = step->thread->node;
    const struct schema *schema = step->index->schema;
    struct document *document = &step->own->document;
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), schema->database);
    const struct object *object =
        keys == NULL ? NULL : keyspace_find_with_expiry(keys, key->name, hash, &key->expire_at_ms);
    if (object == NULL) {
        slot_unlock(slot);
        return TORC_ENOTFOUND;
    }
    const size_t size = object_weight(object);
    const struct key_to_read wanted = {.size = size, .is_found = is_found};
    /* The step's end is near enough to now, and saves reading the clock for each key. */
    if (!index_room_may_read(node, &step->index->read_wait, wanted, step->end_us / 1000)) {
        slot_unlock(slot);
        /* The room that an earlier try has asked for stays reserved. */
        step->need = (struct index_need){.growth = step->index->rebuild.awaited};
        step->room = INDEX_ROOM_LATER;
        return TORC_ETOOBIG;
    }
    key->credit = index_room_credit(step->index, key->name, size);
    step->need.credit = key->credit;
    struct meter meter = {.steps_left = KEY_WORK_STEPS};
    int result = document_read(document, schema, object, step->now_ms, &meter);
    if (result != TORC_ETOOBIG || !step->thread->is_helper) {
        slot_unlock(slot);
        return result;
    }
    slot_is_long(slot);
    node_count_task(node, slot, 1);
    struct step_meter long_read = {{KEY_WORK_STEPS, check_document}, step};
    result = document_read(document, schema, object, step->now_ms, &long_read.meter);
    node_count_task(node, slot, -1);
    slot_unlock_long(slot);
    workers_look_again(node);
    return result;
}

/* Analyzes the fields that differ from the key's entry. */
static int analyze(struct step *step, struct index_key *key)
{
    struct document *document = &step->own->document;
    struct analyzer *analyzer = search_analyzer(step->thread);
    struct step_meter analysis = {{KEY_WORK_STEPS, step->thread->is_helper ? check_document : NULL},
                                  step};
    const int result = analyzer == NULL
                           ? TORC_ENOMEM
                           : document_digest(document, &step->index->digest_key, &analysis.meter);
    if (result != TORC_OK) {
        return result;
    }
    step->analyzed_fields += index_compare(step->index->entries, key, document);
    return document_analyze(document, analyzer, &analysis.meter);
}

static void settle(struct step *step)
{
    for (unsigned slot; !index_settle(step->index->entries, &slot);) {
        marks_put_slot(step->index, (uint16_t)slot, true);
    }
}

static void account(struct step *step)
{
    index_room_account(step->index);
    step->unaccounted = 0;
}

/* As index_put. TORC_ETOOBIG, and nothing has changed, if the entry has no room. */
static int put(struct step *step, const struct index_key *key)
{
    struct index *entries = step->index->entries;
    const struct document *document = &step->own->document;
    if (step->unaccounted > UNACCOUNTED_MAX) {
        account(step);
    }
    const size_t bound = index_growth_bound(key, document); /* quick, but too loose to wait for */
    if (!(bound <= UNACCOUNTED_MAX && has_room(step, (struct index_need){.growth = bound})) &&
        !has_room(step, (struct index_need){.growth = index_growth(entries, key, document)})) {
        return TORC_ETOOBIG;
    }
    step->unaccounted += step->need.growth;
    struct reservation pages = {0};
    index_room_await_pages(step->index, step->thread, step->need.growth, &pages);
    const int result = index_put(entries, key, document);
    if (pages.bytes > 0) {
        account(step);
        ledger_grow(step->thread->node, pages.bytes);
        ledger_release(step->thread->node, &pages);
    }
    return result;
}

/* Only a rebuild waits for room. A mark that waited would be in the way of the marks of deleted
 * keys, whose entries make the room. So the key's slot is marked in its place. */
static bool put_off_for_room(struct step *step, const struct index_key *key, bool is_found)
{
    struct search_index *index = step->index;
    if (!is_found) {
        marks_put_slot(index, (uint16_t)key->slot, true);
        (void)index_remove(index->entries, key->slot, key->name);
        step->has_progressed = true;
        return true;
    }
    const bool is_refused = step->room == INDEX_ROOM_NONE;
    index->rebuild.awaited = is_refused ? 0 : index_room_bytes(index, step->need);
    atomic_store(&index->is_refused, is_refused);
    return note(step, is_refused ? FEED_REFUSED : FEED_NO_ROOM);
}

/* Gives the index the key's present value. `mark` may be NULL. `is_found`: the rebuild has found
 * the key. False: the key is left for later. */
static bool index_key(struct step *step, struct index_key key, struct mark *mark, bool is_found)
{
    const uint16_t number = (uint16_t)key.slot;
    const struct bytes name = key.name;
    struct index *entries = step->index->entries;
    const struct document *document = &step->own->document;
    struct slot *slot = lock_slot(step, number, &name);
    if (slot == NULL) {
        return false;
    }
    if (mark != NULL) {
        mark->is_read = true;
    }
    step->room = INDEX_ROOM_FREE;
    const uint64_t hash = mark != NULL ? mark->by_key.hash : key_hash(name);
    int result = read_and_unlock(step, slot, &key, hash, is_found);
    result = result == TORC_OK ? analyze(step, &key) : result;
    if (result == TORC_ENOTFOUND) {
        (void)index_remove(entries, number, name);
        result = TORC_OK;
    } else if (result == TORC_OK || result == TORC_EINVAL) { /* FT.INFO counts the failures */
        key.stale_at_ms = document->stale_at_ms;
        result = put(step, &key);
        if (result == TORC_ENOMEM && mark == NULL) { /* the entry is gone, and no mark says so */
            marks_put_slot(step->index, number, true);
        }
    }
    if (step->room != INDEX_ROOM_FREE) {
        return put_off_for_room(step, &key, is_found);
    }
    if (result != TORC_OK) {
        return note(step, result == TORC_ETOOBIG ? FEED_HEAVY : FEED_BLOCKED);
    }
    step->indexed_keys++;
    step->has_progressed = true;
    return true;
}

/* Fills `keys`, and prefetches what they will need. */
static void prepare_marked_keys(const struct step *step, const struct mark_batch *batch,
                                struct index_key keys[MARK_BATCH_MAX])
{
    static_assert(MARK_BATCH_MAX <= INDEX_PREFETCH_MAX, "one call for a batch");
    struct prefetch objects;
    objects.count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        const struct mark *mark = batch->marks[i];
        keys[i] = (struct index_key){.slot = mark->slot, .name = mark_key(mark)};
        if (batch->count > 1 && i < CONNECTION_BATCH_MAX) {
            prefetch_add(&objects, step->thread->node, mark->slot, mark->by_key.hash);
        }
    }
    index_prefetch(step->index->entries, keys, batch->count);
    prefetch_finish(&objects, step->thread->node);
}

static void index_marked_keys(struct step *step, struct mark_batch *batch)
{
    /* A query that waits for a long rebuild must not keep writes or eviction waiting. */
    const struct marks_goal goal = backlog_of_any_index(step->thread->node)
                                       ? (struct marks_goal){step->goal->marks.slots, UINT64_MAX}
                                       : step->goal->marks;
    while (step->result.state < FEED_MORE && marks_next_batch(step->index, goal, batch)) {
        struct index_key keys[MARK_BATCH_MAX];
        prepare_marked_keys(step, batch, keys);
        for (size_t i = 0; i < batch->count; i++) {
            if (!take_turn(step)) {
                return;
            }
            batch->is_done[i] = index_key(step, keys[i], batch->marks[i], false);
        }
        settle(step);
    }
}

/* ---- keys whose hash fields have expired; only the primary's sweep deletes those ---- */

struct stale_key {
    struct buf *name; /* NULL: the name is not needed */
    uint16_t slot;
};

static void copy_stale_key(void *context, unsigned slot, struct bytes name)
{
    struct stale_key *key = context;
    key->slot = (uint16_t)slot;
    if (key->name != NULL) {
        buf_reset(key->name, KEYS_BYTES_KEPT);
        buf_append(key->name, name.data, name.size);
    }
}

static void index_stale_keys(struct step *step)
{
    struct stale_key key = {.name = &step->own->key};
    while (index_scan_stale(step->index->entries, step->goal->now_ms, 1, copy_stale_key, &key) >
               0 &&
           take_turn(step)) {
        const struct index_key stale = {.slot = key.slot, .name = buf_bytes(key.name)};
        if (key.name->failed || !index_key(step, stale, NULL, false)) {
            (void)note(step, FEED_BLOCKED);
            return;
        }
    }
}

/* ---- whole slots ---- */

static bool is_rebuilding_for(const struct search_index *index, const struct feed_goal *goal)
{
    return index->rebuild.stage != REBUILD_NONE &&
           (goal->marks.slots == NULL || slot_set_has(goal->marks.slots, index->rebuild.slot));
}

static void end_rebuild(struct index_rebuild *rebuild)
{
    rebuild->stage = REBUILD_NONE;
    rebuild->awaited = 0;
    buf_reset(&rebuild->found, KEYS_BYTES_KEPT);
}

/* The slot will be rebuilt from the start. */
static void put_off_rebuild(struct search_index *index)
{
    marks_put_slot(index, index->rebuild.slot, true);
    end_rebuild(&index->rebuild);
}

/* From here on each change in the slot gets a mark, so the scan need not see the changes. No
 * transaction may have written in the slot yet: a deletion that it undoes would have no mark. */
static void begin_rebuild(struct step *step, uint16_t number)
{
    struct search_index *index = step->index;
    struct slot *slot = lock_slot(step, number, NULL);
    if (slot == NULL) {
        return;
    }
    struct keyspace *keys = keyspace_in(slot_keys(slot), index->schema->database);
    struct keyspace *incoming = keyspace_in(slot->incoming, index->schema->database);
    if (keys == NULL || incoming == NULL) {
        slot_unlock(slot);
        (void)note(step, FEED_BLOCKED);
        return;
    }
    keyspace_observe(keys);
    keyspace_observe(incoming);
    marks_put_slot(index, number, false);
    const bool has_keys = keyspace_count(keys) > 0;
    slot_unlock(slot);
    step->has_progressed = true;
    if (has_keys || index_has_slot(index->entries, number)) {
        if (index->rebuild.stage != REBUILD_NONE) {
            put_off_rebuild(index); /* a query needs this slot, and not the other */
        }
        index->rebuild.stage = REBUILD_CLEARING;
        index->rebuild.slot = number;
        index->rebuild.cursor = 0;
    }
}

static void collect_key(void *context, const struct object *object)
{
    struct search_index *index = context;
    if (object_type(object) == index->schema->source &&
        schema_covers(index->schema, object_key(object))) {
        write_bytes32(&index->rebuild.found, object_key(object));
    }
}

/* Waits for a transaction that has written in the slot: a key that it has deleted may come back. */
static bool scan_some(struct step *step)
{
    struct search_index *index = step->index;
    struct index_rebuild *rebuild = &index->rebuild;
    struct slot *slot = lock_slot(step, rebuild->slot, NULL);
    if (slot == NULL) {
        return false;
    }
    struct keyspace *keys = keyspace_find_in(slot_keys(slot), index->schema->database);
    const uint64_t cursor = keyspace_scan(keys, rebuild->cursor, SCAN_KEYS, collect_key, index);
    slot_unlock(slot);
    if (rebuild->found.failed) {
        buf_deinit(&rebuild->found);
        return note(step, FEED_BLOCKED);
    }
    rebuild->cursor = cursor;
    rebuild->stage = cursor == 0 ? REBUILD_ENDING : REBUILD_SCANNING;
    return true;
}

/* No client waits for a rebuild at admission, so nothing else keeps it within --memory. The limit
 * for keys follows the average overhead, which is too low in a young process. So the process itself
 * counts too, at a mark where it never stays. */
static bool has_room_to_rebuild(struct step *step)
{
    struct node *node = step->thread->node;
    const size_t before = atomic_load(&step->index->memory);
    account(step);
    const size_t now = atomic_load(&step->index->memory);
    ledger_grow(node, now > before ? now - before : 0);
    const int64_t most = (int64_t)ledger_watermark(node, WATERMARK_STOP);
    const bool has_room =
        !ledger_is_full(node) || node_stored_memory(node) <= atomic_load(&node->ledger.indexed_max);
    return has_room && !(step->goal->is_background && ledger_is_under_pressure(&node->ledger) &&
                         atomic_load(&node->ledger.resident) > most);
}

static bool index_found_key(struct step *step)
{
    struct index_rebuild *rebuild = &step->index->rebuild;
    struct reader found;
    if (atomic_load(&step->index->is_refused)) {
        return note(step, FEED_REFUSED);
    }
    if (!has_room_to_rebuild(step)) {
        return note(step, FEED_NO_ROOM);
    }
    reader_init(&found, buf_bytes(&rebuild->found));
    const struct index_key key = {.slot = rebuild->slot, .name = read_bytes32(&found, SIZE_MAX)};
    if (!index_key(step, key, NULL, true)) {
        return false;
    }
    rebuild->awaited = 0;
    buf_consume(&rebuild->found, buf_size(&rebuild->found) - reader_left(&found));
    return true;
}

/* False if the rebuild cannot go on now. */
static bool go_on_rebuilding(struct step *step)
{
    struct search_index *index = step->index;
    struct index_rebuild *rebuild = &index->rebuild;
    if (buf_size(&rebuild->found) > 0) {
        return index_found_key(step);
    }
    switch (rebuild->stage) {
    case REBUILD_CLEARING:
        if (!index_clear_slot_some(index->entries, rebuild->slot,
                                   needs_helper(index) ? 1 : CLEAR_ENTRIES)) {
            rebuild->stage = REBUILD_SCANNING;
        }
        return true;
    case REBUILD_SCANNING: return scan_some(step);
    case REBUILD_ENDING:
    case REBUILD_NONE: break;
    }
    end_rebuild(rebuild);
    return true;
}

static void rebuild_slots(struct step *step)
{
    for (unsigned from = 0;;) {
        while (is_rebuilding_for(step->index, step->goal)) {
            if (!take_turn(step) || !go_on_rebuilding(step)) {
                return;
            }
            step->has_progressed = true;
        }
        const unsigned slot = marks_next_slot(step->index, step->goal->marks.slots, from);
        if (slot == SLOT_COUNT || !take_turn(step)) {
            return;
        }
        begin_rebuild(step, (uint16_t)slot);
        from = slot + 1;
    }
}

/* ---- steps ---- */

static bool must_compact(const struct search_index *index, const struct feed_goal *goal)
{
    return goal->is_background && atomic_load(&index->is_compacting);
}

static void compact(struct step *step)
{
    struct search_index *index = step->index;
    size_t moved = 0;
    while (must_compact(index, step->goal) && take_turn(step)) {
        step->has_progressed = true;
        if (!index_compact(index->entries, &index->compaction, &moved)) {
            index->compaction = (struct index_compaction){0};
            atomic_store(&index->is_compacting, false);
        }
    }
    stat_add(&step->thread->stats.compacted, moved);
}

/* Changed keys may never stop coming, and a rebuild takes long. So each goes first in turn. */
static void take_turns(struct step *step, struct mark_batch *batch)
{
    step->index->keys_go_first = !step->index->keys_go_first;
    for (unsigned turn = 0; turn < 2; turn++) {
        if ((turn == 0) == step->index->keys_go_first) {
            index_marked_keys(step, batch);
            index_stale_keys(step);
        } else {
            compact(step);
            rebuild_slots(step);
        }
    }
}

void feed_count_primary(struct search_index *index, const struct slot_set *primary_slots)
{
    const struct index_keys keys = index_count_keys(index->entries, primary_slots);
    atomic_store(&index->primary_keys, keys.indexed);
    atomic_store(&index->primary_failures, keys.failed);
}

uint64_t feed_step_end_us(const struct worker *thread)
{
    return clock_monotonic_us() + (thread->is_helper ? HELPER_STEP_US : WORKER_STEP_US);
}

bool feed_has_reached(struct search_index *index, const struct feed_goal *goal)
{
    return !must_compact(index, goal) && !is_rebuilding_for(index, goal) &&
           marks_have_reached(index, goal->marks) &&
           index_scan_stale(index->entries, goal->now_ms, 1, copy_stale_key,
                            &(struct stale_key){0}) == 0;
}

struct feed_result feed_step(struct worker *thread, struct search_index *index,
                             const struct feed_goal *goal, uint64_t end_us)
{
    assert(atomic_load(&index->readers) == 0);
    const uint64_t now_ms = clock_wall_ms();
    struct step step = {.thread = thread,
                        .index = index,
                        .own = &index->search->threads[thread->index],
                        .goal = goal,
                        .now_ms = now_ms > goal->now_ms ? now_ms : goal->now_ms,
                        .end_us = end_us,
                        .result.held_slot = SLOT_COUNT};
    struct mark_batch batch = {0};
    if (needs_helper(index) && !thread->is_helper) {
        (void)note(&step, FEED_HEAVY);
    } else {
        struct step_meter progress = {{KEY_WORK_STEPS, show_progress}, &step};
        index_show_progress(index->entries, &progress.meter);
        take_turns(&step, &batch);
        settle(&step);
        index_show_progress(index->entries, NULL);
        account(&step);
        marks_end_batch(index, &batch);
        document_clear(&step.own->document);
        atomic_fetch_add(&index->search->analyzed_fields, step.analyzed_fields);
        atomic_fetch_add(&index->search->indexed_keys, step.indexed_keys);
    }
    if (atomic_load(&index->wants_count) && atomic_exchange(&index->wants_count, false)) {
        const struct slot_set primary_slots = served_slots_of_view(thread->node);
        feed_count_primary(index, &primary_slots);
    }
    if (feed_has_reached(index, goal)) {
        step.result.state = FEED_DONE;
    } else if (step.result.state == FEED_DONE) {
        step.result.state = FEED_MORE; /* marks have come meanwhile */
    }
    return step.result;
}
