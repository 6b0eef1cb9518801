#include "node/replicas/long_effect.h"

#include "base/consume.h"
#include "base/error.h"
#include "node/core/helpers.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/os/allocator.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/effect_commands.h"
#include "node/store/keys/databases.h"
#include "replication/op.h"

#include <stdlib.h>

#define QUEUE_BYTES_MAX (64u * 1024 * 1024) /* beyond this, the whole stream waits */

struct long_effect {
    struct task task;
    struct slot *slot;
    uint16_t sender; /* the stream, as in copy_receive */
    uint64_t generation;
    unsigned shard;
    uint64_t confirm_epoch; /* an OP_CONFIRM of this view is certain to apply; 0 = none is */
    size_t applied;         /* commands of the first effect that the worker has applied */
    struct buf ops;         /* being applied, by the helper */
    struct buf queued;      /* guarded by slot->effects_lock */
};

/* ---- on the helper ---- */

static int64_t copied_size(const struct slot *slot)
{
    return (int64_t)(databases_memory(slot_keys(slot)) + databases_memory(slot->incoming));
}

static void apply_one(const struct long_effect *effect, struct worker *helper, const struct op *op)
{
    struct slot *slot = effect->slot;
    int64_t before = copied_size(slot);
    /* Count a large value as a replica's data in advance, so that other threads do not evict this
     * node's own keys for it. */
    int64_t expected =
        op->payload.size < CONSUME_SIZE_MIN ? 0 : (int64_t)allocator_block_size(op->payload.size);
    atomic_fetch_add_explicit(&helper->node->ledger.copied, expected, memory_order_relaxed);
    enum copy_verdict verdict =
        copy_receive(&slot->copy, &helper->adapter->copies, op, effect->sender, effect->generation,
                     atomic_load(&helper->node->epoch));
    node_note_transaction(helper->node, slot);
    int64_t after = copied_size(slot);
    atomic_fetch_add_explicit(&helper->node->ledger.copied, after - before - expected,
                              memory_order_relaxed);
    if (verdict != COPY_APPLIED) {
        log_error(&helper->node->log,
                  "an effect on slot %u was acknowledged and cannot be applied: stopping",
                  slot->copy.index);
        abort(); /* the primary relies on our acknowledgement */
    }
}

static void apply_all(const struct long_effect *effect, struct worker *helper)
{
    struct bytes left = buf_bytes(&effect->ops);
    while (left.size > 0) {
        struct op op;
        size_t size = 0;
        if (op_decode(left, &op, &size) != TORC_OK) {
            abort(); /* it was decoded before */
        }
        apply_one(effect, helper, &op);
        left = bytes_after(left, size);
    }
}

/* Takes the queued operations. If there are none, ends the slot's long effect and returns false. */
static bool take_queued(struct long_effect *effect)
{
    struct slot *slot = effect->slot;
    buf_deinit(&effect->ops);
    spin_lock(&slot->effects_lock);
    effect->ops = effect->queued;
    effect->queued = (struct buf){0};
    bool any = buf_size(&effect->ops) > 0;
    if (!any) {
        slot->long_effect = NULL;
    }
    spin_unlock(&slot->effects_lock);
    return any;
}

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct long_effect *effect = (struct long_effect *)task;
    helper->adapter->skipped = effect->applied;
    do {
        if (!stopping || effect->slot->copy.is_logged) { /* the data files must get the effects */
            apply_all(effect, helper);
        }
    } while (take_queued(effect));
    slot_unlock_long(effect->slot);
}

static void done(struct task *task)
{
    struct long_effect *effect = (struct long_effect *)task;
    struct worker *worker = effect->task.worker;
    struct peer *peer = peers_at(worker->node->peers, effect->sender);
    if (disk_is_awaited(&worker->node->disk)) {
        atomic_store(&peer->disk_positions[effect->shard], disk_position(&worker->node->disk));
        worker->acks_arrived = true;
    }
    atomic_fetch_sub(&peer->long_effects, 1);
    node_count_task(worker->node, effect->slot, -1);
    free(effect);
}

/* ---- on the worker ---- */

void long_effect_begin(const struct bus_connection *bus, struct slot *slot, struct buf *encoded)
{
    struct worker *worker = bus->worker;
    struct long_effect *effect = calloc(1, sizeof(*effect));
    if (effect == NULL || encoded->failed) {
        log_error(&worker->node->log, "out of memory for an effect: stopping");
        abort(); /* a part of it may have been applied */
    }
    effect->ops = *encoded;
    *encoded = (struct buf){0};
    effect->task = (struct task){.slot = SLOT_COUNT, .is_awaited = true, .run = run, .done = done};
    effect->slot = slot;
    effect->sender = bus->peer->index;
    effect->generation = bus->generation;
    effect->shard = bus->shard;
    /* The confirm that follows the end of a refill must not hold up the stream. */
    const bool ends_refill = slot->copy.role == COPY_FOLLOWER && slot->copy.receiving;
    effect->confirm_epoch = ends_refill ? slot->copy.epoch : 0;
    atomic_fetch_add(&bus->peer->long_effects, 1);
    effect->applied = worker->adapter->applied;
    slot_is_long(slot);
    node_count_task(worker->node, slot, 1);
    spin_lock(&slot->effects_lock);
    slot->long_effect = effect;
    spin_unlock(&slot->effects_lock);
    helpers_post(worker, &effect->task);
}

static bool may_queue(const struct long_effect *effect, const struct op *op)
{
    if (op->kind == OP_CONFIRM) {
        return effect->confirm_epoch != 0 && op->view_epoch == effect->confirm_epoch;
    }
    return op->kind == OP_EFFECT || op->kind == OP_READS;
}

enum copy_verdict long_effect_follow(const struct bus_connection *bus, struct slot *slot,
                                     const struct op *op, struct bytes encoded)
{
    if (op->kind == OP_CHECK) {
        return COPY_PASSED; /* there is nothing to compare yet */
    }
    /* A queued effect is acknowledged at once, and a read from flash may fail. */
    if (bus->worker->node->flash != NULL && op->kind == OP_EFFECT &&
        ((op->flags & OP_FLAG_TRANSACTION) != 0 ||
         effects_may_need_values(bus->worker, copy_peek_effects(op)))) {
        return COPY_LATER;
    }
    enum copy_verdict verdict = COPY_LATER;
    spin_lock(&slot->effects_lock);
    struct long_effect *effect = slot->long_effect;
    if (effect != NULL && may_queue(effect, op) && effect->sender == bus->peer->index &&
        effect->generation == bus->generation && buf_size(&effect->queued) < QUEUE_BYTES_MAX) {
        buf_append(&effect->queued, encoded.data, encoded.size);
        if (effect->queued.failed) {
            abort(); /* this copy would lack it */
        }
        verdict = COPY_APPLIED;
    }
    spin_unlock(&slot->effects_lock);
    return verdict;
}
