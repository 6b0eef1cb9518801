#include "node/persistence/files/checkpoint.h"

#include "base/min_max.h"
#include "node/core/slots/slot_turns.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "replication/copy_disk.h"
#include "replication/copy_lock.h"

#include <assert.h>

#ifndef CHECKPOINT_SLICE_BYTES
#define CHECKPOINT_SLICE_BYTES (32u * 1024) /* under a slot's lock */
#endif
#ifndef CHECKPOINT_QUEUE_BYTES
#define CHECKPOINT_QUEUE_BYTES (2u * 1024 * 1024) /* a checkpoint pauses at so long a queue */
#endif
#define ROUND_BYTES ((int64_t)2 * CHECKPOINT_SLICE_BYTES) /* then clients have their turn */
#define ROUND_BYTES_MAX (16 * ROUND_BYTES)                /* when writes outrun the checkpoint */
#define ROUND_SLOTS 256
#define BYTES_PER_US 48 /* the rate of the whole node while it has clients */
#define EFFECT_FACTOR 6 /* further bytes of the checkpoint for each byte of effects */
/* For so long after a command, the worker counts as having clients. */
#define HAS_CLIENTS_US 50000
#define RETRY_US 10000 /* for slots that were busy */
/* A node that stays above its ceiling for longer than this must still get its checkpoint. */
#define MEMORY_WAIT_US 250000

/* ---- one slot ---- */

enum slot_progress { SLOT_DONE, SLOT_MORE, SLOT_LATER };

struct log_look {
    bool is_open;
    uint64_t position, done, backlog, effect_bytes;
};

uint64_t checkpoint_backlog(const struct disk_log *log)
{
    const uint64_t memory =
        beyond(log->held, DISK_BATCH_SIZE); /* the last batch is still filling */
    return memory > log->queued ? memory : log->queued;
}

static struct log_look look_at_log(struct disk *disk)
{
    spin_lock(&disk->lock);
    const struct disk_log *log = disk->log;
    const struct log_look look = {disk_log_is_open(log), log->position, log->done,
                                  checkpoint_backlog(log), log->effect_bytes};
    spin_unlock(&disk->lock);
    return look;
}

uint64_t checkpoint_room(const struct disk *disk, uint64_t backlog)
{
    const uint64_t half = disk_bound(disk) / 2;
    const uint64_t most = half < CHECKPOINT_QUEUE_BYTES ? half : CHECKPOINT_QUEUE_BYTES;
    return beyond(most, backlog);
}

/* Slot lock held. */
static enum slot_progress write_slice(struct disk *disk, struct copy *copy,
                                      const struct copy_host *host)
{
    spin_lock(&disk->lock);
    const bool is_open = disk_log_is_open(disk->log);
    const bool holds_acks = disk->holds_acks;
    const uint32_t from = atomic_load(&disk->checkpoint_from);
    const struct disk_chain *chain = &disk->log->chains[copy->index];
    /* A full copy that has begun in an older segment would keep that segment for good. */
    const bool has_refill =
        disk_log_has_refill(disk->log, copy->index) && chain->refill_segment >= from;
    const bool is_written =
        disk_log_has_chain(disk->log, copy->index) && chain->base_segment >= from;
    spin_unlock(&disk->lock);
    if (!has_refill) {
        copy_end_checkpoint(copy); /* it belongs to an earlier checkpoint */
    }
    if (!is_open || !copy->is_logged) {
        return SLOT_DONE;
    }
    /* Avoids a deadlock: the checkpoint would wait for this refill, the refill for
     * acknowledgements, and the acknowledgements for the checkpoint. */
    if (holds_acks && copy->receiving && (!has_refill || (copy->complete && !is_written))) {
        copy_stop_receiving(copy, host);
    }
    const bool has_left = copy->role == COPY_NONE && copy->restored_epoch == 0;
    if (copy->checkpoint == NULL && (is_written || !copy->complete || has_left)) {
        return copy->receiving && !has_refill ? SLOT_LATER : SLOT_DONE;
    }
    /* A transaction that holds this slot may wait for the held acknowledgements: it must let go. */
    if (holds_acks) {
        copy_release_hold(copy, host);
    }
    if (!copy_can_checkpoint(copy)) {
        return SLOT_LATER;
    }
    (void)copy_checkpoint(copy, host, CHECKPOINT_SLICE_BYTES);
    return SLOT_MORE; /* even if finished: the copy may belong to an earlier checkpoint */
}

/* ---- a worker's part ---- */

static void await_slot(struct worker *worker, struct checkpoint *part, struct slot *slot)
{
    if (part->awaited == slot) {
        return;
    }
    if (part->awaited != NULL) {
        slot_count_waiter(part->awaited, -1);
        slot_end_turn(worker->node, part->awaited);
    }
    if (slot != NULL) {
        slot_count_waiter(slot, 1);
    }
    part->awaited = slot;
}

static enum slot_progress step_slot(struct worker *worker, struct checkpoint *part)
{
    struct slot *slot = &worker->node->slots[part->slot];
    enum slot_progress progress = SLOT_LATER;
    bool is_held = false;
    if (slot_try_lock(slot)) {
        progress = write_slice(&worker->node->disk, &slot->copy, &worker->adapter->copies);
        is_held = progress == SLOT_LATER && slot->copy.hold != NULL;
        if (is_held) {
            slot_await(worker, slot);
        }
        slot_unlock(slot);
    }
    await_slot(worker, part, is_held ? slot : NULL);
    return progress;
}

/* Returns how many bytes this round may write. */
static int64_t count_allowance(struct worker *worker, struct checkpoint *part,
                               const struct log_look *log, uint64_t now_us)
{
    const uint64_t commands = stat_read(&worker->stats.commands) +
                              stat_read(&worker->stats.commands_from_peers) +
                              stat_read(&worker->stats.effects_applied);
    const uint64_t earned = (now_us - part->counted_us) * BYTES_PER_US +
                            (log->effect_bytes - part->effect_bytes) * EFFECT_FACTOR;
    part->has_clients_until_us =
        commands != part->commands ? now_us + HAS_CLIENTS_US : part->has_clients_until_us;
    part->commands = commands;
    part->counted_us = now_us;
    part->effect_bytes = log->effect_bytes;
    part->allowance += (int64_t)(earned / worker->node->worker_count);
    part->allowance = part->allowance < 8 * ROUND_BYTES_MAX ? part->allowance : 8 * ROUND_BYTES_MAX;
    if (now_us >= part->has_clients_until_us) {
        part->allowance = ROUND_BYTES;
    }
    return part->allowance <= 0                ? 0
           : part->allowance / 8 > ROUND_BYTES ? part->allowance / 8
                                               : ROUND_BYTES;
}

/* A slice has at least one whole element of a value, however large, and the log copies it again.
 * Nothing reserves that memory, so a slice should not begin while the margin is used up. */
static bool waits_for_memory(const struct node *node, struct checkpoint *part, uint64_t now_us)
{
    if (!ledger_is_under_pressure(&node->ledger)) {
        part->had_memory_us = now_us;
        return false;
    }
    return now_us < part->had_memory_us + MEMORY_WAIT_US;
}

static void end_round_of_slots(struct worker *worker, struct checkpoint *part, uint64_t now_us)
{
    if (part->has_skipped) {
        part->rest_until_us = now_us + RETRY_US;
    } else {
        atomic_store(&part->done, part->number);
        disk_wake_control(&worker->node->disk);
    }
    part->slot = worker->index;
    part->has_skipped = false;
}

/* Nearly empty batches can use up the room before their bytes would wake the writer. */
static int64_t find_room(struct disk *disk, const struct log_look *log)
{
    const uint64_t room = checkpoint_room(disk, log->backlog);
    if (room == 0) {
        atomic_store_explicit(&disk->wants_kick, true, memory_order_release);
    }
    return (int64_t)room;
}

static void go_on(struct worker *worker, struct checkpoint *part)
{
    struct disk *disk = &worker->node->disk;
    assert(!worker->is_helper);
    const uint64_t now_us = clock_monotonic_us();
    const uint64_t number = atomic_load(&disk->checkpoint);
    const struct log_look log = look_at_log(disk);
    if (part->number != number) {
        part->number = number;
        part->slot = worker->index;
        part->has_skipped = false;
        part->allowance = 0;
        part->counted_us = now_us;
        part->had_memory_us = now_us;
        part->effect_bytes = log.effect_bytes;
    }
    const int64_t allowance = count_allowance(worker, part, &log, now_us);
    const int64_t room = find_room(disk, &log);
    const int64_t budget = allowance < room ? allowance : room;
    const bool rests = waits_for_memory(worker->node, part, now_us) || now_us < part->rest_until_us;
    if (part->awaited == NULL && (budget == 0 || rests)) {
        return;
    }
    int64_t written = 0;
    for (unsigned slots = 0; slots < ROUND_SLOTS && written <= budget && part->slot < SLOT_COUNT;
         slots++) {
        const enum slot_progress progress = step_slot(worker, part);
        if (part->awaited != NULL) {
            break;
        }
        if (progress == SLOT_MORE) {
            const struct log_look now = look_at_log(disk);
            written = (int64_t)(now.position - log.position);
            if (find_room(disk, &now) == 0) {
                break;
            }
        } else {
            part->has_skipped = part->has_skipped || progress == SLOT_LATER;
            part->slot += worker->node->worker_count;
        }
    }
    ledger_grow(worker->node, (uint64_t)written);
    part->allowance -= written;
    part->again = part->slot < SLOT_COUNT && part->awaited == NULL;
    if (part->slot >= SLOT_COUNT) {
        end_round_of_slots(worker, part, now_us);
    }
}

void disk_step(struct worker *worker)
{
    struct disk *disk = &worker->node->disk;
    struct checkpoint *part = &disk->checkpoints[worker->index];
    part->again = false;
    disk_end_round(worker);
    if (checkpoint_is_wanted(worker)) {
        go_on(worker, part);
    }
    if (atomic_load_explicit(&disk->wants_kick, memory_order_relaxed) &&
        atomic_exchange(&disk->wants_kick, false)) {
        disk_kick(disk);
    }
    if (worker->index == 0 && atomic_load_explicit(&disk->job, memory_order_relaxed) != NULL) {
        helpers_post(worker, atomic_exchange(&disk->job, NULL));
    }
}

/* ---- for the control thread ---- */

void checkpoint_begin(struct node *node, uint32_t from)
{
    atomic_store(&node->disk.checkpoint_from, from);
    atomic_fetch_add(&node->disk.checkpoint, 1);
    checkpoint_resume(node);
}

void checkpoint_resume(struct node *node)
{
    for (unsigned i = 0; i < node->worker_count && !atomic_load(&node->stopping); i++) {
        worker_wake(node->workers[i]);
    }
}

bool checkpoint_is_done(const struct node *node)
{
    const uint64_t latest = atomic_load(&node->disk.checkpoint);
    bool all = true;
    for (unsigned i = 0; i < node->worker_count; i++) {
        all = all && atomic_load(&node->disk.checkpoints[i].done) == latest;
    }
    return all;
}

bool checkpoint_at_stop(struct node *node, const struct copy_adapter *adapter)
{
    struct disk *disk = &node->disk;
    atomic_store(&disk->checkpoint_from, 0);
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT; slot++) {
        struct copy *copy = &slot->copy;
        copy_stop_for_good(copy, &adapter->copies);
        copy->is_logged = true; /* a long command may have kept the view from this slot */
        while (write_slice(disk, copy, &adapter->copies) == SLOT_MORE) {
            if (atomic_exchange(&disk->wants_kick, false)) {
                disk_kick(disk);
            }
            for (struct log_look log = look_at_log(disk);
                 checkpoint_room(disk, log.backlog) == 0 && log.is_open; log = look_at_log(disk)) {
                (void)disk_await(disk, log.done + 1);
            }
        }
        if (!copy->complete &&
            copy->role != COPY_NONE) { /* or an older chain would count as up to date */
            (void)disk_add(disk,
                           &(struct op){.kind = OP_STORED_GONE,
                                        .slot = copy->index,
                                        .view_epoch = cuts_now(&node->cuts)},
                           DISK_CHANGE);
        }
    }
    return look_at_log(disk).is_open;
}
