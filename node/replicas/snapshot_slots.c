/* Saves the keys of slots into a snapshot: before they change, and when the scan reaches them. */
#include "node/commands/call.h"
#include "node/flash/file.h"
#include "node/replicas/propagate.h"
#include "node/replicas/snapshot_state.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/snapshot.h"
#include "replication/copy_lock.h"

#include <assert.h>
#include <stdlib.h>

#define PIECE_BYTES (30u * 1024)    /* of a big value: nearly fills a buffer of a power of two */
#define SLOT_STEP_BYTES 32          /* what visiting a slot costs of the step's budget */
#define STALL_BYTES_MAX (16u << 20) /* the most that a worker saves at once, if no helper can */
#define COST_PER_BYTE 4             /* cost of saving a value, relative to copying it */

#define NAME_TOO_LARGE                                                                             \
    "the name of a key is too large for the free memory: raise --memory, or delete that key"
#define TOO_LARGE "a large value that was not saved yet has been evicted or changed"

/* A big value that is being saved in pieces. */
struct big_value {
    struct rdb_record_writer writer;
    struct record_block *end; /* valid while the snapshot runs; NULL = nothing is written yet */
    bool is_scanned;
};

/* A slot that has passed the cut, and has keys to save. Slot lock. */
struct slot_snapshot {
    struct snapshot_sink sink; /* must be first: the callbacks cast it to slot_snapshot */
    struct node *node;
    struct keyspace *keys; /* of database 0; a refill may replace the slot's own keyspaces */
    struct snapshot_terms terms;
    size_t stall_left; /* bytes that may still be saved for the present changes */
    /* Keyspace of the big value that the scan is saving; NULL = none. */
    struct keyspace *scanned_keys;
    struct buf scanned_key;
    struct big_value scanned;
};

/* ---- saving keys ---- */

static bool save_small(struct node *node, const struct snapshot_terms *terms,
                       struct record_head head, const struct object *object)
{
    struct rdb_record_writer writer;
    struct buf record = {0};
    rdb_record_begin(&writer, terms->family, object, head.expire_at_ms, &record);
    while (!rdb_record_continue(&writer, object, PIECE_OBJECT_MIN, &record)) {
    }
    bool saved = !record.failed && snapshot_lock(node, terms->cut);
    if (saved) {
        snapshot_raise_version_locked(node->snapshot, writer.version);
        record_queue_add(&node->snapshot->queue, head.database, buf_bytes(&record));
        saved = snapshot_unlock(node, terms->cut);
    }
    buf_deinit(&record);
    return saved;
}

enum piece_result { PIECE_MORE, PIECE_LAST, PIECE_FAILED };

static enum piece_result save_piece(struct node *node, const struct snapshot_terms *terms,
                                    struct big_value *value, struct record_head head,
                                    const struct object *object)
{
    struct snapshot *snapshot = node->snapshot;
    struct buf piece = {0};
    if (value->end == NULL) {
        rdb_record_begin(&value->writer, terms->family, object, head.expire_at_ms, &piece);
    }
    if (buf_size(&piece) > PIECE_BYTES && piece.capacity > snapshot_room(node)) {
        snapshot_stop(node, terms->cut, NAME_TOO_LARGE);
    }
    const bool is_last = rdb_record_continue(&value->writer, object, PIECE_BYTES, &piece);
    if (!snapshot_lock(node, terms->cut)) {
        buf_deinit(&piece);
        return PIECE_FAILED;
    }
    if (value->end == NULL) {
        snapshot_raise_version_locked(snapshot, value->writer.version);
        value->end = record_queue_open(&snapshot->queue, head.database);
    }
    if (value->end != NULL) {
        record_queue_add_piece(&snapshot->queue, value->end, &piece, is_last);
    }
    if (value->is_scanned) {
        snapshot->scanned_end = is_last ? NULL : value->end;
    }
    const bool saved = snapshot_unlock(node, terms->cut);
    buf_deinit(&piece);
    if (!saved) {
        return PIECE_FAILED;
    }
    return is_last ? PIECE_LAST : PIECE_MORE;
}

static bool save_rest(struct node *node, const struct snapshot_terms *terms,
                      struct big_value *value, struct record_head head, const struct object *object)
{
    enum piece_result result = PIECE_MORE;
    while (result == PIECE_MORE) {
        result = save_piece(node, terms, value, head, object);
    }
    return result == PIECE_LAST;
}

bool snapshot_save(struct node *node, const struct snapshot_terms *terms, struct record_head head,
                   const struct object *object)
{
    return object_is_big(object)
               ? save_rest(node, terms, &(struct big_value){.end = NULL}, head, object)
               : save_small(node, terms, head, object);
}

static struct record_head head_of(struct keyspace *keys, const struct object *object)
{
    return (struct record_head){keyspace_expire_at_ms(keys, object), keyspace_number(keys)};
}

static bool save(struct snapshot_sink *sink, struct keyspace *keys, const struct object *object)
{
    struct slot_snapshot *part = (struct slot_snapshot *)sink;
    const struct record_head head = head_of(keys, object);
    if (object_is_absent(object)) {
        return snapshot_save_stub(part->node, part->terms.cut, head, object);
    }
    const size_t size = object_weight(object);
    if (size > part->stall_left) {
        snapshot_stop(part->node, part->terms.cut, TOO_LARGE);
        return false;
    }
    part->stall_left -= size;
    if (part->scanned_keys != keys ||
        !bytes_equal(buf_bytes(&part->scanned_key), object_key(object))) {
        return snapshot_save(part->node, &part->terms, head, object);
    }
    part->scanned_keys = NULL;
    return save_rest(part->node, &part->terms, &part->scanned, head, object);
}

static bool charge(struct snapshot_sink *sink, int64_t bytes)
{
    const struct slot_snapshot *part = (struct slot_snapshot *)sink;
    ledger_enter(part->node, ACCOUNT_SNAPSHOT, bytes);
    if (bytes > 0 && !snapshot_has_room(part->node)) {
        snapshot_stop(part->node, part->terms.cut, TOO_SLOW);
    }
    return bytes < 0 || atomic_load(&part->node->snapshot_cut) == part->terms.cut;
}

/* ---- slots ---- */

/* True if this node has been the slot's primary without a break since that epoch. */
static bool is_led_since(const struct slot *slot, uint64_t epoch)
{
    return slot->copy.role == COPY_PRIMARY && slot->copy.refills_from <= epoch;
}

void snapshot_drop_part(struct slot *slot)
{
    struct slot_snapshot *part = slot->snapshot;
    if (part == NULL) {
        return;
    }
    for (struct keyspace *keys = part->keys; keys != NULL; keys = keyspace_next(keys)) {
        keyspace_snapshot_end(keys);
    }
    buf_deinit(&part->scanned_key);
    free(part);
    slot->snapshot = NULL;
}

void snapshot_before_transaction(struct node *node, struct slot *slot)
{
    /* Read the counter first: snapshot_begin accesses the two in the opposite order. */
    const uint64_t now = cuts_now(&node->cuts);
    const uint64_t cut = atomic_load(&node->snapshot_cut);
    if (now < cut || slot->passed_cut == cut || !snapshot_lock(node, cut)) {
        return;
    }
    const struct snapshot_terms terms = node->snapshot->terms;
    spin_unlock(&node->snapshot->lock);
    snapshot_drop_part(slot);
    slot->passed_cut = cut;
    if (!is_led_since(slot, terms.epoch) || databases_count(slot_keys(slot)) == 0) {
        return;
    }
    struct slot_snapshot *part = slot->snapshot = malloc(sizeof(*part));
    if (part == NULL) {
        snapshot_stop(node, cut, NO_MEMORY);
        return;
    }
    *part = (struct slot_snapshot){.sink = {.save = save, .charge = charge},
                                   .node = node,
                                   .keys = slot_keys(slot),
                                   .terms = terms,
                                   .stall_left = STALL_BYTES_MAX};
    for (struct keyspace *keys = part->keys; keys != NULL; keys = keyspace_next(keys)) {
        keyspace_snapshot_begin(keys, &part->sink);
    }
}

void snapshot_before_changes(const struct worker *thread, struct slot *slot)
{
    /* A transaction that locked the slot before the cut belongs in the snapshot, if it commits. */
    if (slot_leads(slot) && !copy_has_writer(&slot->copy)) {
        snapshot_before_transaction(thread->node, slot);
    }
    if (slot->snapshot != NULL) {
        slot->snapshot->stall_left = thread->is_helper ? SIZE_MAX : STALL_BYTES_MAX;
    }
}

bool snapshot_defers_flush(struct call *call)
{
    size_t bytes = 0;
    for (struct keyspace *keys = keyspace_find_in(call->keys, 0); keys != NULL;
         keys = keyspace_next(keys)) {
        bytes += keyspace_has_snapshot(keys) ? keyspace_memory(keys) : 0;
    }
    return call_defer_bytes(call, COST_PER_BYTE * bytes);
}

bool snapshot_defers(struct call *call)
{
    const struct command *command = call->command;
    if (!call->may_defer || call->keys == NULL ||
        (command->flags & (COMMAND_WRITE | COMMAND_BATCH)) != COMMAND_WRITE) {
        return false;
    }
    if ((command->flags & COMMAND_ANY_KEY) != 0) {
        return snapshot_defers_flush(call);
    }
    const size_t end =
        keyspace_has_snapshot(call->keys) ? command_keys_end(command, call->argv, call->argc) : 0;
    size_t bytes = 0;
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        const struct object *object = keyspace_snapshot_pending(call->keys, call->argv[i]);
        bytes += object == NULL || object_is_absent(object) ? 0 : object_text_memory(object);
    }
    return call_defer_bytes(call, COST_PER_BYTE * bytes);
}

bool snapshot_admits(struct slot *slot, struct call *call)
{
    snapshot_before_changes(call->worker, slot);
    return !snapshot_defers(call);
}

/* ---- the scan ---- */

static void scan_big_value(struct slot_snapshot *part)
{
    struct keyspace *keys = part->scanned_keys;
    const struct bytes key = buf_bytes(&part->scanned_key);
    const struct object *object = keyspace_snapshot_pending(keys, key);
    assert(object != NULL); /* a change would have saved the rest */
    /* A value that flash can take is saved at once, or it might be absent for its next piece. */
    const size_t size = part->node->flash == NULL ? 0 : object_flash_size(object);
    enum piece_result result;
    if (size == 0 || size > FLASH_VALUE_SIZE_MAX) {
        result =
            save_piece(part->node, &part->terms, &part->scanned, head_of(keys, object), object);
    } else {
        result = save(&part->sink, keys, object) ? PIECE_LAST : PIECE_FAILED;
    }
    part->sink.failed = result == PIECE_FAILED;
    if (result == PIECE_LAST) {
        part->scanned_keys = NULL;
        keyspace_snapshot_skip(keys, key);
    }
}

/* True: all of the slot is saved, or the sink has failed. */
static bool scan_part(struct slot_snapshot *part, size_t *budget)
{
    struct keyspace *keys = part->keys;
    while (keys != NULL && !part->sink.failed && *budget > 0) {
        const struct object *big = NULL;
        if (part->scanned_keys != NULL) {
            scan_big_value(part);
            *budget = 0;
        } else if (!keyspace_has_snapshot(keys)) {
            keys = keyspace_next(keys);
        } else if ((big = keyspace_snapshot_step(keys, budget)) != NULL) {
            const struct bytes key = object_key(big);
            buf_reset(&part->scanned_key, 0);
            buf_append(&part->scanned_key, key.data, key.size);
            part->sink.failed = part->scanned_key.failed;
            part->scanned_keys = keys;
            part->scanned = (struct big_value){.is_scanned = true};
        }
    }
    return keys == NULL || part->sink.failed;
}

/* Saves part of a slot. False: the slot is not finished, so the scan must return to it. */
static bool scan_slot(struct worker *worker, struct slot *slot, const struct snapshot_terms *terms,
                      size_t *budget, struct answer *answer)
{
    const uint64_t cut = terms->cut;
    if (!slot_try_lock(slot)) {
        return false;
    }
    if (!is_led_since(slot, terms->epoch)) {
        slot_unlock(slot);
        snapshot_stop(worker->node, cut, NEW_VIEW);
        return false;
    }
    /* Once the slot has passed the cut, a transaction may lock it: keys are saved before they
     * change. */
    snapshot_before_changes(worker, slot);
    const bool is_done = slot_leads(slot) && slot->passed_cut == cut &&
                         (slot->snapshot == NULL || scan_part(slot->snapshot, budget));
    if (is_done) {
        if (slot->snapshot != NULL && slot->snapshot->sink.failed) {
            /* This does nothing if the snapshot has failed for another reason. */
            snapshot_stop(worker->node, cut, NO_MEMORY);
        }
        snapshot_drop_part(slot);
        slot_collect_acks(worker, slot, &answer->acks);
    }
    slot_unlock(slot);
    return is_done;
}

bool snapshot_has_slot(const struct node *node, const struct view *view, uint32_t slot)
{
    uint16_t owners[COPIES_MAX];
    return view_owners(view, (uint16_t)slot, owners) > 0 &&
           node_id_equal(&view->nodes[owners[0]].id, &node->id);
}

uint32_t snapshot_scan_slots(struct worker *worker, const struct snapshot_terms *terms,
                             const struct view *view, uint32_t slot, size_t budget,
                             struct answer *answer)
{
    struct node *node = worker->node;
    while (slot < SLOT_COUNT && budget > 0 &&
           (!snapshot_has_slot(node, view, slot) ||
            scan_slot(worker, &node->slots[slot], terms, &budget, answer))) {
        budget -= budget < SLOT_STEP_BYTES ? budget : SLOT_STEP_BYTES;
        slot++;
    }
    return slot;
}

/* ---- the survey ---- */

/* Looks at the slot's present keys. That misses no key of the snapshot: a key that has changed
 * since the cut was saved first, which has raised the version too. False: the slot is not finished.
 */
static bool survey_slot(struct node *node, struct slot *slot, struct survey_step *step)
{
    struct survey_place *place = &step->place;
    if (!slot_try_lock(slot)) {
        return false;
    }
    const bool is_lost = !is_led_since(slot, step->terms->epoch);
    /* A transaction that locked the slot before the cut may still add keys to the snapshot. */
    bool is_done = !is_lost && slot_leads(slot) &&
                   (slot->passed_cut == step->terms->cut || !copy_has_writer(&slot->copy));
    for (struct keyspace *keys = slot_keys(slot); keys != NULL && is_done;
         keys = keyspace_next(keys)) {
        if (keyspace_number(keys) >= place->database) {
            const uint64_t from = keyspace_number(keys) == place->database ? place->cursor : 0;
            if (step->budget == 0) {
                step->budget = 1;
            }
            place->database = keyspace_number(keys);
            place->cursor =
                rdb_survey(keys, step->terms->family, from, &step->budget, &step->version);
            is_done = place->cursor == 0;
        }
    }
    slot_unlock(slot);
    if (is_lost) {
        snapshot_stop(node, step->terms->cut, NEW_VIEW);
    }
    return is_done;
}

void snapshot_survey_slots(struct node *node, const struct view *view, struct survey_step *step)
{
    struct survey_place *place = &step->place;
    while (place->slot < SLOT_COUNT && step->budget > 0 &&
           (!snapshot_has_slot(node, view, place->slot) ||
            survey_slot(node, &node->slots[place->slot], step))) {
        if (step->budget > 0) {
            step->budget--;
        }
        *place = (struct survey_place){.slot = place->slot + 1};
    }
}
