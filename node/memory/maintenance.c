#include "node/memory/maintenance.h"

#include "base/min_max.h"
#include "node/commands/call.h"
#include "node/commands/expired_fields.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/propagate.h"
#include "node/replicas/snapshot.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/expiry_hints.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/snapshot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SWEEP_KEYS_PER_SLOT 64 /* deleted while holding a slot's lock */
/* A write is acknowledged only after the deletions ahead of it in the stream. So if a replica's
 * backlog is larger than this, a tick deletes only one batch in that slot. */
#define SWEEP_BACKLOG_BYTES (128u * 1024)

bool maintenance_may_delete(const struct worker *worker, const struct slot *slot)
{
    return slot_serves(slot) && worker->has_lease;
}

void maintenance_delete(struct worker *worker, struct slot *slot, struct keyspace *keys,
                        const struct object *object, enum event_class why)
{
    assert(slot->copy.role == COPY_PRIMARY);
    assert(why == EVENT_EXPIRED || why == EVENT_EVICTED);
    struct bytes key = object_key(object);
    uint64_t hash = key_hash(key);
    if (TORC_UNLIKELY(worker->events != NULL)) {
        key_event_add(worker->events, keyspace_number(keys), why,
                      why == EVENT_EXPIRED ? "expired" : "evicted", key);
    }
    struct buf *buffer = slot_effects_buffer(worker, slot);
    if (buffer != NULL) {
        struct bytes argv[] = {BYTES_LITERAL("DEL"), key};
        struct call call = {.keys = keys, .effects = buffer};
        call_effect(&call, 2, argv);
    }
    if (TORC_UNLIKELY(slot_is_listened(worker->node, slot))) {
        listeners_gone(worker, slot, keys, key, hash);
    }
    const struct tenant *tenant = tenancy_find(worker, keys, key);
    const size_t before = tenant == NULL ? 0 : tenancy_memory(keys) + object_absent_size(object);
    keyspace_delete(keys, key, hash);
    if (tenant != NULL) {
        tenancy_charge(worker, tenant, keys, hash, (int64_t)(tenancy_memory(keys) - before));
        tenancy_count(worker, tenant, TENANT_EVICTIONS, why == EVENT_EVICTED);
    }
    /* The deletion has freed the key, but the effect still contains it, at its end. */
    struct effects effects = {.database = (uint16_t)keyspace_number(keys)};
    if (buffer != NULL && !buffer->failed) {
        key.data = buf_tail(buffer) - 2 - key.size;
        effects.keys = &key;
        effects.key_count = 1;
    }
    slot_publish(worker, slot, &effects);
}

struct sweep {
    struct worker *worker;
    struct slot *slot;
    struct expiry_hints *hints;
    uint64_t deadline_us; /* monotonic clock */
    bool has_begun;       /* it has come to a slot that is due */
};

/* Removes some expired fields of a hash, or messages of a stream, and tells the replicas. */
static void sweep_fields(const struct sweep *sweep, struct keyspace *keys, struct bytes key)
{
    struct worker *worker = sweep->worker;
    struct slot *slot = sweep->slot;
    const uint64_t hash = key_hash(key);
    struct call call = {.now_ms = worker->now_wall_ms,
                        .keys = keys,
                        .effects = slot_effects_buffer(worker, slot),
                        .events = worker->events};
    const size_t before = tenancy_memory(keys);
    expired_fields_remove(&call, key, hash);
    if (call.changes == 0) {
        return; /* the hash's hint was too early */
    }
    tenancy_charge(worker, tenancy_find(worker, keys, key), keys, hash,
                   (int64_t)(tenancy_memory(keys) - before));
    if (call.expired_fields > 0 && TORC_UNLIKELY(slot_is_listened(worker->node, slot))) {
        listeners_gone(worker, slot, keys, key, hash);
    }
    struct effects effects = {
        .keys = &key, .key_count = 1, .database = (uint16_t)keyspace_number(keys)};
    slot_publish(worker, slot, &effects);
    stat_add(&worker->stats.expired_fields, call.expired_fields);
}

static void sweep_object(void *context, struct keyspace *keys, struct object *object)
{
    struct sweep *sweep = context;
    if (keyspace_snapshot_is_costly(keys, object)) {
        return; /* saving it now would stall the worker: it expires after the snapshot's scan */
    }
    if (object_next_field_expiry_ms(object) == 0 ||
        object_expired_at(keyspace_expire_at_ms(keys, object), sweep->worker->now_wall_ms)) {
        maintenance_delete(sweep->worker, sweep->slot, keys, object, EVENT_EXPIRED);
        stat_add(&sweep->worker->stats.expired, 1);
        return;
    }
    /* The hash may move or be freed, so copy its key. Without memory, a later sweep tries again. */
    const struct bytes key = object_key(object);
    char *copy = malloc(key.size + 1);
    if (copy != NULL) {
        memcpy(copy, key.data, key.size);
        sweep_fields(sweep, keys, (struct bytes){copy, key.size});
        free(copy);
    }
}

/* Deletes expired keys in all databases of the slot. False: there may be more. */
static bool sweep_slot(struct sweep *sweep)
{
    const uint64_t now_ms = sweep->worker->now_wall_ms;
    size_t found = 0;
    for (struct keyspace *keys = slot_keys(sweep->slot);
         keys != NULL && found < SWEEP_KEYS_PER_SLOT; keys = keyspace_next(keys)) {
        const uint64_t soonest_ms = keyspace_next_expiry_ms(keys);
        if (soonest_ms != 0 && soonest_ms <= now_ms) {
            slot_advance_clock(sweep->slot, sweep->worker->now_wall_us);
            if (snapshot_is_on(sweep->worker->node)) {
                snapshot_before_changes(sweep->worker, sweep->slot);
            }
            found +=
                keyspace_expired(keys, now_ms, SWEEP_KEYS_PER_SLOT - found, sweep_object, sweep);
        }
    }
    return found < SWEEP_KEYS_PER_SLOT;
}

void maintenance_renew_hint(struct node *node, const struct slot *slot)
{
    uint64_t soonest_ms = HINT_NEVER;
    struct keyspace *keys = slot->copy.role == COPY_PRIMARY ? slot_keys(slot) : NULL;
    for (; keys != NULL; keys = keyspace_next(keys)) {
        const uint64_t next_ms = keyspace_next_expiry_ms(keys);
        soonest_ms = next_ms == 0 ? soonest_ms : min_u64(soonest_ms, next_ms);
    }
    expiry_hints_set(store_expiry_hints(node->store), slot->copy.index, soonest_ms);
}

/* The first batch does not depend on the clock, so each sweep makes progress. */
static bool is_out_of_time(struct sweep *sweep)
{
    const bool is_first = !sweep->has_begun;
    sweep->has_begun = true;
    return !is_first && clock_monotonic_us() > sweep->deadline_us;
}

/* Sweeps a slot that is due. False: the sweep must pause, and go on with this slot. */
static bool sweep_due_slot(struct sweep *sweep, struct slot *slot)
{
    sweep->slot = slot;
    while (!is_out_of_time(sweep)) {
        if (!slot_try_lock(slot)) {
            return true; /* it stays due */
        }
        const bool has_more = maintenance_may_delete(sweep->worker, slot) && !sweep_slot(sweep);
        const bool rests = has_more && slot_has_member_behind(slot, SWEEP_BACKLOG_BYTES);
        maintenance_renew_hint(sweep->worker->node, slot);
        slot_unlock(slot);
        if (!has_more || rests) {
            return !has_more;
        }
    }
    return false;
}

/* Sweeps a group from the worker's sweep_slot on. False: the sweep must pause. */
static bool sweep_group(struct sweep *sweep, unsigned group)
{
    struct worker *worker = sweep->worker;
    for (; worker->sweep_slot < (group + 1) * HINT_GROUP_SLOTS; worker->sweep_slot++) {
        if (expiry_hint_of_slot(sweep->hints, worker->sweep_slot) <= worker->now_wall_ms &&
            !sweep_due_slot(sweep, &worker->node->slots[worker->sweep_slot])) {
            return false;
        }
    }
    expiry_hints_renew_group(sweep->hints, group);
    return true;
}

static bool may_sweep(const struct worker *worker)
{
    return node_has_expiries(worker->node) &&
           !node_pauses_expiry(worker->node, worker->now_monotonic_ms) &&
           !atomic_load_explicit(&worker->node->keeps_expired, memory_order_relaxed);
}

/* A worker sweeps the groups whose number modulo the number of workers is its own index. */
bool maintenance_sweep(struct worker *worker, uint64_t deadline_us)
{
    const unsigned workers = worker->node->worker_count;
    worker->sweep_due_ms = HINT_NEVER;
    if (!may_sweep(worker)) {
        return false;
    }
    struct sweep sweep = {.worker = worker,
                          .hints = store_expiry_hints(worker->node->store),
                          .deadline_us = deadline_us};
    for (unsigned passed = worker->index; passed < HINT_GROUPS; passed += workers) {
        const unsigned group = worker->sweep_slot / HINT_GROUP_SLOTS;
        /* The hint from before the sweep: where keys have just expired, new ones may soon. */
        const uint64_t due_ms = expiry_hint_of_group(sweep.hints, group);
        worker->sweep_due_ms = min_u64(worker->sweep_due_ms, due_ms);
        if (due_ms <= worker->now_wall_ms && worker->has_lease && !sweep_group(&sweep, group)) {
            return true;
        }
        const unsigned next = group + workers < HINT_GROUPS ? group + workers : worker->index;
        worker->sweep_slot = (uint16_t)(next * HINT_GROUP_SLOTS);
    }
    return false;
}
