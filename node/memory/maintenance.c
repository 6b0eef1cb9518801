#include "node/memory/maintenance.h"

#include "node/commands/call.h"
#include "node/commands/expired_fields.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/rest.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/replicas/propagate.h"
#include "node/replicas/snapshot.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/snapshot.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SWEEP_KEYS_PER_SLOT 64    /* deleted while holding a slot's lock */
#define SWEEP_SLOTS_PER_TICK 4096 /* that all workers together pass */
#define SWEEP_IDLE_US 35000       /* between two sweeps, if no key has expired lately */
#define SWEEP_AHEAD_MS 1000       /* longer than the tick of a worker that rests */
#define SWEEP_BUDGET_US 350       /* of each tick: a command may have to wait so long */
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
        if (soonest_ms != 0 && soonest_ms < sweep->worker->sweep_due_ms) {
            sweep->worker->sweep_due_ms = soonest_ms;
        }
        if (soonest_ms != 0 && soonest_ms <= now_ms) {
            sweep->worker->sweep_idle = 0;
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

/* A node that rests gets no new expiry times, so one pass over the slots finds the earliest. */
bool maintenance_sweep_wanted(const struct worker *worker)
{
    return node_has_expiries(worker->node) &&
           !node_pauses_expiry(worker->node, worker->now_monotonic_ms) &&
           !atomic_load_explicit(&worker->node->keeps_expired, memory_order_relaxed) &&
           (!node_rests(worker->node) || worker->swept_at_rest < SLOT_COUNT ||
            worker->sweep_due_ms < worker->now_wall_ms + SWEEP_AHEAD_MS);
}

bool maintenance_sweep(struct worker *worker)
{
    struct node *node = worker->node;
    if (!maintenance_sweep_wanted(worker)) {
        return false;
    }
    if (!node_rests(node) || worker->swept_at_rest >= SLOT_COUNT) {
        worker->swept_at_rest = 0;
        worker->sweep_due_ms = UINT64_MAX;
    }
    uint64_t started = clock_monotonic_us();
    if (worker->sweep_idle >= SLOT_COUNT && started < worker->swept_at_us + SWEEP_IDLE_US) {
        return false;
    }
    worker->swept_at_us = started;
    /* A step passes the slots of the other workers too. */
    for (unsigned passed = 0; passed < SWEEP_SLOTS_PER_TICK; passed += node->worker_count) {
        unsigned slot_index = (worker->sweep_slot + node->worker_count) % SLOT_COUNT;
        /* A worker sweeps the slots whose index modulo the number of workers is its own index. */
        if (slot_index % node->worker_count != worker->index) {
            slot_index = worker->index;
        }
        worker->sweep_slot = (uint16_t)slot_index;
        worker->sweep_idle += worker->sweep_idle < SLOT_COUNT ? node->worker_count : 0;
        if (!store_slot_has_expiries(node->store, worker->sweep_slot) &&
            !store_slot_has_expiries(node->incoming_store, worker->sweep_slot)) {
            worker->swept_at_rest += node_rests(node) ? node->worker_count : 0;
            continue;
        }
        struct slot *slot = &node->slots[slot_index];
        struct sweep sweep = {worker, slot};
        if (!slot_try_lock(slot)) {
            worker->sweep_due_ms = 0; /* unknown */
            continue;
        }
        worker->swept_at_rest += node_rests(node) ? node->worker_count : 0;
        bool rests = false;
        if (maintenance_may_delete(worker, slot) && !sweep_slot(&sweep)) {
            /* Step back, so that this slot is the next one again. */
            worker->sweep_slot =
                (uint16_t)((slot_index + SLOT_COUNT - node->worker_count) % SLOT_COUNT);
            rests = slot_has_member_behind(slot, SWEEP_BACKLOG_BYTES);
        }
        slot_unlock(slot);
        if (rests ||
            (worker->sweep_idle == 0 && clock_monotonic_us() - started > SWEEP_BUDGET_US)) {
            return true;
        }
    }
    return false;
}
