#include "node/transactions/batch/watched_keys.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

#define PLACES (1u << 15)
/* A slot's changes are recorded for so long after the last WATCH. */
#define KEPT_MS (15u * 60 * 1000)

#define TAG_BITS 8

/* An entry of the table. Keys of different slots share it, so no lock protects it. Both numbers
 * only grow. */
struct place {
    _Atomic uint64_t last;   /* the version of the last change, then tag bits from its key's hash */
    _Atomic uint64_t others; /* the highest version among changes with other tags than `last` */
};

struct watched_keys {
    _Atomic uint64_t last; /* the last version issued */
    struct place places[PLACES];
    /* guarded by each slot's lock */
    uint64_t since[SLOT_COUNT];    /* changes are recorded from this version on; 0 = not recorded */
    uint64_t until_ms[SLOT_COUNT]; /* monotonic clock */
};

void watched_keys_destroy(struct watched_keys *watched)
{
    free(watched);
}

/* The same key has a different entry in each database. */
static struct place *place_of(struct watched_keys *watched, unsigned database, uint64_t hash)
{
    return &watched->places[(hash + database * UINT64_C(0x9e3779b1)) % PLACES];
}

static uint64_t tag_of(uint64_t hash)
{
    return hash >> (64 - TAG_BITS);
}

static bool has_tag(uint64_t last, uint64_t hash)
{
    return last % (1u << TAG_BITS) == tag_of(hash);
}

/* A pseudo-key whose change, by SWAPDB, counts for all keys of the slot. */
static uint64_t slot_hash(uint16_t slot)
{
    return slot * UINT64_C(0x9e3779b97f4a7c15);
}

static uint64_t next_number(struct watched_keys *watched)
{
    return atomic_fetch_add_explicit(&watched->last, 1, memory_order_relaxed) + 1;
}

/* ---- listening ---- */

static void stop(struct watched_keys *watched, struct slot *slot)
{
    slot->listened &= (uint8_t)~LISTENS_WATCHED;
    watched->since[slot->copy.index] = 0;
}

static void raise_to(_Atomic uint64_t *number, uint64_t value)
{
    uint64_t old = atomic_load(number);
    while (old < value && !atomic_compare_exchange_weak(number, &old, value)) {
    }
}

static void record_change(struct watched_keys *watched, unsigned database, uint64_t hash)
{
    struct place *place = place_of(watched, database, hash);
    uint64_t last = atomic_load(&place->last);
    /* The version is issued after `last` was read, so it is higher. */
    do {
        if (!has_tag(last, hash)) {
            raise_to(&place->others, last >> TAG_BITS);
        }
    } while (!atomic_compare_exchange_weak(&place->last, &last,
                                           next_number(watched) << TAG_BITS | tag_of(hash)));
}

/* False only if the key has not changed since version `since`. */
static bool may_have_changed(struct watched_keys *watched, unsigned database, uint64_t hash,
                             uint64_t since)
{
    const struct place *place = place_of(watched, database, hash);
    const uint64_t last = atomic_load(&place->last);
    return (has_tag(last, hash) ? last >> TAG_BITS : atomic_load(&place->others)) > since;
}

/* Expiry, eviction and flushes record no version: watched_keys_changed sees that the key or field
 * is gone, and only a recorded change can bring it back. As in Redis, changes to a stream's
 * consumer groups do not count. */
static void used(struct worker *worker, struct slot *slot, const struct key_log *log,
                 const struct key_user *user)
{
    (void)user;
    struct watched_keys *watched = atomic_load(&worker->node->watched);
    if ((slot->listened & LISTENS_WATCHED) == 0) {
        return;
    }
    if (worker->now_monotonic_ms > watched->until_ms[slot->copy.index]) {
        stop(watched, slot);
        return;
    }
    struct key_log_entry entry;
    for (size_t at = 0; key_log_next(log, &at, &entry);) {
        if (entry.use == KEY_USE_CHANGE) {
            record_change(watched, entry.database, key_hash(entry.key));
        } else if (entry.use == KEY_USE_SWAP) {
            record_change(watched, entry.database, slot_hash(slot->copy.index));
        }
    }
}

static void stopped(struct node *node, struct slot *slot)
{
    if ((slot->listened & LISTENS_WATCHED) != 0) {
        stop(atomic_load(&node->watched), slot);
    }
}

const struct key_listener watched_keys_listener = {.used = used, .stopped = stopped};

/* ---- watching ---- */

static struct watched_keys *watched_of(struct node *node)
{
    struct watched_keys *watched = atomic_load(&node->watched);
    struct watched_keys *created = watched == NULL ? calloc(1, sizeof(*created)) : NULL;
    if (created != NULL && !atomic_compare_exchange_strong(&node->watched, &watched, created)) {
        free(created); /* another thread has created the table first */
        return watched;
    }
    return watched != NULL ? watched : created;
}

static uint64_t field_expiry_ms(const struct object *object)
{
    return object != NULL && object_is_timed_hash(object) ? object_next_field_expiry_ms(object) : 0;
}

bool watched_keys_look(struct call *call, struct bytes key, struct key_state *out)
{
    struct node *node = worker_node(call->worker);
    struct watched_keys *watched = watched_of(node);
    if (watched == NULL) {
        return false;
    }
    const uint16_t index = call->copy->index;
    if (watched->since[index] == 0) {
        node->slots[index].listened |= LISTENS_WATCHED;
        watched->since[index] = next_number(watched);
    }
    watched->until_ms[index] = call->worker->now_monotonic_ms + KEPT_MS;
    const struct object *object = call_find(call, key, key_hash(key));
    const struct key_groups *groups = node_groups(node);
    *out = (struct key_state){.switches = groups == NULL ? 0 : groups->switches,
                              .slot = groups == NULL ? SLOT_COUNT : index,
                              .node = node_run(node),
                              .at = atomic_load_explicit(&watched->last, memory_order_relaxed),
                              .database = (uint16_t)keyspace_number(call->keys),
                              .present = object != NULL,
                              .field_expiry_ms = field_expiry_ms(object),
                              .effect_epoch = call->copy->effect_epoch,
                              .sequence = call->copy->sequence};
    return true;
}

/* Looks the key up in the given database. */
static const struct object *find_in(struct call *call, unsigned database, struct bytes key,
                                    uint64_t hash)
{
    struct keyspace *selected = call->keys;
    call->keys = keyspace_in(selected, database);
    if (call->keys != selected) {
        call->changes_databases = true; /* the lookup may delete an expired key */
    }
    const struct object *object = call->keys == NULL ? NULL : call_find(call, key, hash);
    call->keys = selected;
    return object;
}

/* True if the key may have moved to or from a key group. After two changes of the groups it may be
 * back in its old slot, unnoticed. */
static bool may_have_moved(const struct call *call, struct bytes key,
                           const struct key_state *before)
{
    const struct key_groups *groups = node_groups(call->worker->node);
    return groups != NULL &&
           ((before->slot == SLOT_COUNT ? slot_of_key(key) : before->slot) != call->copy->index ||
            groups->switches > before->switches + 1);
}

bool watched_keys_changed(struct call *call, struct bytes key, const struct key_state *before)
{
    if (may_have_moved(call, key, before)) {
        return true;
    }
    const uint64_t hash = key_hash(key);
    const struct object *object = find_in(call, before->database, key, hash);
    if ((object != NULL) != before->present ||
        object_expired_at(before->field_expiry_ms, call->now_ms)) {
        return true; /* the key or a field may have expired just now */
    }
    if (before->effect_epoch == call->copy->effect_epoch &&
        before->sequence == call->copy->sequence) {
        return false;
    }
    struct node *node = worker_node(call->worker);
    struct watched_keys *watched = atomic_load(&node->watched);
    if (watched == NULL || before->node != node_run(node) ||
        field_expiry_ms(object) != before->field_expiry_ms) {
        return true;
    }
    const uint64_t since = watched->since[call->copy->index];
    return since == 0 || since > before->at ||
           may_have_changed(watched, before->database, hash, before->at) ||
           may_have_changed(watched, before->database, slot_hash(call->copy->index), before->at);
}
