#include "node/replicas/old_keys.h"

#include "base/error.h"
#include "node/bus/bus_frame.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"
#include "node/replicas/copy_adapter.h"
#include "node/store/keys/fingerprint.h"
#include "node/store/keys/merge.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/places.h"
#include "ring/membership/capacity.h"

#include <assert.h>
#include <stdlib.h>

#define WORKER_CHANGES_MAX (CALL_STEPS_MAX / 2) /* a merge of more keys goes to a helper */

static struct slot *slot_of(const struct copy_adapter *adapter, uint16_t slot)
{
    return &adapter->node->slots[slot];
}

/* ---- fingerprints ---- */

struct listing {
    struct copy_adapter *adapter;
    const struct slot *slot;
    struct fingerprint_secret secret;
    struct buf scratch;
    struct buf *out;
};

static bool can_compare(void *context)
{
    const struct copy_adapter *adapter = context;
    const struct fingerprint_secret secret = node_fingerprint_secret(adapter->node);
    return fingerprint_secret_is_set(&secret);
}

static uint64_t data_count(void *context, uint16_t slot)
{
    return databases_count(slot_keys(slot_of(context, slot)));
}

/* A big value would hold the slot for too long. But all that may be on flash can be compared,
 * unless the data files would need it at once. */
static bool is_comparable(const struct copy *copy, const struct object *object)
{
    if (!object_is_big(object) && !object_is_absent(object)) {
        return true;
    }
    const size_t size = object_flash_size(object);
    return size > 0 && size <= FLASH_VALUE_SIZE_MAX && !copy->is_logged;
}

static bool has_arrived(const struct slot *slot, const struct placed_key *key)
{
    if (!slot->copy.receiving) {
        return false;
    }
    struct keyspace *incoming = keyspace_find_in(slot->incoming, keyspace_number(key->keys));
    return incoming != NULL && keyspace_find(incoming, object_key(key->object), key->hash) != NULL;
}

static void list_key(void *context, const struct placed_key *key)
{
    struct listing *listing = context;
    const struct object *object = key->object;
    struct key_fingerprint listed = {.place = key->place, .size = object_weight(object)};
    if (is_comparable(&listing->slot->copy, object) && !has_arrived(listing->slot, key)) {
        listed.fingerprint = object_fingerprint(
            &listing->secret, object, keyspace_expire_at_ms(key->keys, object), &listing->scratch);
        listing->adapter->walked_bytes += object_is_absent(object) ? STUB_SIZE : listed.size;
    }
    listing->adapter->walked_bytes += sizeof(listed);
    buf_append(listing->out, &listed, sizeof(listed));
}

static uint64_t data_fingerprints(void *context, uint16_t index, struct place_range range,
                                  size_t budget, struct buf *out)
{
    struct copy_adapter *adapter = context;
    struct listing listing = {.adapter = adapter,
                              .slot = slot_of(adapter, index),
                              .secret = node_fingerprint_secret(adapter->node),
                              .out = out};
    const struct places_walk walk = {range.from, range.to, budget, list_key, &listing};
    const uint64_t end = places_visit(slot_keys(listing.slot), &walk);
    buf_deinit(&listing.scratch);
    return end;
}

static void send_answer(void *context, const struct op_answer *answer)
{
    const struct copy_adapter *adapter = context;
    if (answer->question == OP_QUESTION_OFFER && answer->value == OP_OFFER_EQUAL) {
        stat_add(&adapter->worker->stats.slots_unchanged, 1);
    }
    ack_encode_answer(adapter->answers, answer);
}

/* ---- the merge ---- */

static int64_t notes_size(const struct slot *slot)
{
    return slot->merge == NULL ? 0 : (int64_t)merge_memory(slot->merge);
}

static void account(struct node *node, const struct slot *slot, int64_t before)
{
    if (notes_size(slot) != before) {
        ledger_enter(node, ACCOUNT_WORK, notes_size(slot) - before);
    }
}

static bool incoming_keep(void *context, uint16_t index, struct place_range range,
                          uint64_t key_count)
{
    const struct copy_adapter *adapter = context;
    struct slot *slot = slot_of(adapter, index);
    const int64_t before = notes_size(slot);
    if (slot->merge == NULL && !slot->merge_has_failed) {
        slot->merge = merge_create(slot_keys(slot), slot->incoming);
    }
    const bool keeps =
        slot->merge != NULL &&
        merge_keep(slot->merge, (struct merge_range){range.from, range.to, key_count});
    account(adapter->node, slot, before);
    return keeps;
}

void old_keys_outdate(struct node *node, struct slot *slot, const struct copy_key *key,
                      uint64_t hash)
{
    if (slot->merge != NULL) {
        const int64_t before = notes_size(slot);
        merge_outdate(slot->merge, key->database, key->key, hash);
        account(node, slot, before);
    }
}

static enum apply_result incoming_check(void *context, uint16_t index, uint64_t key_count)
{
    struct copy_adapter *adapter = context;
    struct slot *slot = slot_of(adapter, index);
    const bool adds_up = slot->merge == NULL ? databases_count(slot->incoming) == key_count
                                             : merge_will_have(slot->merge, key_count);
    if (!adds_up) {
        log_rare(&adapter->node->log, LOG_WARNING,
                 "the keys of slot %u do not add up after a comparison: it is refilled whole",
                 index);
        slot->merge_has_failed = true;
        return APPLY_FAILED;
    }
    adapter->applied = 0;
    adapter->deferred = adapter->may_defer && slot->merge != NULL &&
                        merge_change_count(slot->merge) > WORKER_CHANGES_MAX;
    return adapter->deferred ? APPLY_REFUSED : APPLY_DONE;
}

static void note_moved(void *context, struct keyspace *keys, uint64_t hash)
{
    value_notes_add(context, keys, hash); /* the key's first note names the second keyspace */
}

bool old_keys_merge(const struct copy_adapter *adapter, struct slot *slot)
{
    slot->merge_has_failed = false;
    if (slot->merge == NULL) {
        return false;
    }
    assert(adapter->worker != NULL);
    if (merge_finish(slot->merge, note_moved, adapter->worker) != TORC_OK) {
        log_error(&adapter->node->log, "out of memory for a copy of slot %u: stopping",
                  slot->copy.index);
        abort();
    }
    stat_add(&adapter->worker->stats.keys_unchanged, merge_kept_count(slot->merge));
    old_keys_forget(adapter->node, slot);
    databases_discard(slot->incoming); /* its empty tables */
    return true;
}

void old_keys_forget(struct node *node, struct slot *slot)
{
    if (slot->merge != NULL) {
        const int64_t before = notes_size(slot);
        merge_destroy(slot->merge);
        slot->merge = NULL;
        account(node, slot, before);
    }
}

void old_keys_init(struct copy_host *host)
{
    host->can_compare = can_compare;
    host->data_count = data_count;
    host->data_fingerprints = data_fingerprints;
    host->answer = send_answer;
    host->incoming_keep = incoming_keep;
    host->incoming_check = incoming_check;
}
