#include "node/core/disk.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#define LARGE_OP_SIZE (DISK_BATCH_SIZE / 4)
#ifndef DISK_QUEUE_BYTES_MAX
#define DISK_QUEUE_BYTES_MAX (64u * 1024 * 1024)
#endif
#define CHECK_BYTES (DISK_BATCH_SIZE / 4) /* of operations, between two looks at the bound */
#define BOUND_MIN (4 * (uint64_t)DISK_BATCH_SIZE)
#define STAGE_SIZE (DISK_BATCH_SIZE / 2 < 16384 ? DISK_BATCH_SIZE / 2 : 16384)
#define STAGED_OP_SIZE_MAX (STAGE_SIZE / 2)
#define TICKET_WORKER_BITS 8
static_assert(WORKERS_MAX < 1 << TICKET_WORKER_BITS, "a ticket names its worker");

struct disk_stage {
    /* Names the worker, and what its stage has now. Each slot with an effect here has the same
     * number in copy.disk_stage. Other workers read it, so it has a line of its own. Both locks to
     * write. */
    alignas(CACHE_LINE) _Atomic uint32_t ticket;

    alignas(CACHE_LINE) struct spinlock lock;
    struct buf effects; /* lock; encoded */
    uint64_t taken;     /* lock; equal to disk.taken */
    bool was_used;      /* its worker; in this round */
};

int disk_init(struct disk *disk, struct node *node)
{
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&disk->mutex, NULL);
    pthread_cond_init(&disk->kicked, NULL);
    pthread_cond_init(&disk->advanced, &monotonic);
    pthread_condattr_destroy(&monotonic);
    disk->node = node;
    const size_t size = node->config.threads * sizeof(*disk->stages);
    disk->stages = aligned_alloc(CACHE_LINE, size);
    if (disk->stages == NULL) {
        return TORC_ENOMEM;
    }
    memset(disk->stages, 0, size);
    for (unsigned i = 0; i < node->config.threads; i++) {
        atomic_store(&disk->stages[i].ticket, i + 1);
    }
    return TORC_OK;
}

void disk_deinit(struct disk *disk)
{
    for (unsigned i = 0; disk->stages != NULL && i < disk->node->config.threads; i++) {
        buf_deinit(&disk->stages[i].effects);
    }
    free(disk->stages);
}

/* ---- the bound ---- */

uint64_t disk_bound(const struct disk *disk)
{
    uint64_t bound = ledger_allowance(disk->node) / 2;
    if (disk_is_awaited(disk) && bound > STREAM_BACKLOG_SIZE_MAX) {
        bound = STREAM_BACKLOG_SIZE_MAX;
    }
    return bound > BOUND_MIN ? bound : BOUND_MIN;
}

/* Where memory is plentiful, a long queue breaks the log before any write has to wait. With
 * `always` only disk_bound applies. */
void disk_limit_queue(struct disk *disk)
{
    if (disk_is_awaited(disk) || disk->log->queued == 0 || disk->log->queued_max == UINT64_MAX) {
        disk->log->queued_max = disk_is_awaited(disk) ? UINT64_MAX : DISK_QUEUE_BYTES_MAX;
    }
}

/* What writes that have begun may add to a crowded queue. Transactions cannot wait once they have
 * their locks, and on a full node a few dozen of them exceed the bound, however fast the disk. */
static uint64_t overshoot_max(const struct disk *disk)
{
    const int64_t limit = (int64_t)ledger_watermark(disk->node, WATERMARK_LIMIT);
    return max_u64(disk_bound(disk), (uint64_t)budget_allowance(limit));
}

/* `lock` held. True if the queue is crowded. */
static bool follow_bound_locked(struct disk *disk)
{
    struct disk_log *log = disk->log;
    if (disk_is_crowded(disk)) {
        if (log->held > disk->held_max) {
            disk_log_break(log);
        }
        return log->done < disk->crowded_until;
    }
    /* Also count operations that the log has dropped: their keys take memory from the queue. */
    if (log->position < disk->check_at) {
        return false;
    }
    disk->check_at = log->position + CHECK_BYTES;
    if (log->held <= disk_bound(disk)) {
        return false;
    }
    disk->crowded_until = log->end;
    disk->held_max = log->held + overshoot_max(disk);
    return log->done < log->end;
}

void disk_unlock(struct disk *disk)
{
    const struct disk_log *log = disk->log;
    const bool is_awaited = disk_is_awaited(disk);
    const bool was_crowded = disk_is_crowded(disk);
    const bool is_crowded = follow_bound_locked(disk);
    const bool is_broken = log->state == DISK_LOG_BROKEN;
    const bool has_just_broken = is_broken && disk->was_open;
    const bool has_advanced = log->done != atomic_load_explicit(&disk->done, memory_order_relaxed);
    const bool alarms = disk->alarm_at != 0 && log->position >= disk->alarm_at;
    disk->alarm_at = alarms ? 0 : disk->alarm_at;
    disk->was_open = disk_log_is_open(log);
    disk->holds_acks = disk->holds_acks || (is_awaited && is_broken);
    if (disk->counted != disk_log_memory(log)) {
        ledger_enter(disk->node, ACCOUNT_LOG, (int64_t)(disk_log_memory(log) - disk->counted));
        disk->counted = disk_log_memory(log);
    }
    if (is_crowded != was_crowded) {
        atomic_store(&disk->crowded_ms, is_crowded ? clock_monotonic_ms() : 0);
        atomic_fetch_add(&disk->node->crowded_queues, is_crowded ? 1 : UINT32_MAX);
    }
    if (has_advanced) {
        atomic_store(&disk->done, log->done);
    }
    atomic_store_explicit(&disk->listens, disk->was_open || is_awaited || log->first != NULL,
                          memory_order_relaxed);
    atomic_store_explicit(&disk->stream->backlog_size, log->queued, memory_order_relaxed);
    spin_unlock(&disk->lock);
    if (has_just_broken || alarms) {
        disk_wake_control(disk);
    }
    if (is_crowded != was_crowded) {
        is_crowded ? disk_kick(disk) : workers_look_again(disk->node);
    }
    if (has_advanced && atomic_load(&disk->awaiters) > 0) {
        pthread_mutex_lock(&disk->mutex);
        pthread_cond_broadcast(&disk->advanced);
        pthread_mutex_unlock(&disk->mutex);
    }
}

/* With `always` the writes keep waiting, since their replies would wait for the disk anyway. */
static bool has_lost_patience(const struct disk *disk)
{
    const uint64_t since_ms = atomic_load(&disk->crowded_ms);
    return since_ms != 0 && !disk_is_awaited(disk) &&
           clock_monotonic_ms() >= since_ms + DISK_PATIENCE_MS;
}

void disk_review(struct disk *disk)
{
    spin_lock(&disk->lock);
    if (has_lost_patience(disk)) {
        disk_log_break(disk->log);
    }
    disk->check_at = 0; /* the bound may have shrunk */
    disk_unlock(disk);
}

bool disk_stays_crowded(struct disk *disk)
{
    if (has_lost_patience(disk)) {
        disk_review(disk);
    }
    return disk_is_crowded(disk);
}

/* ---- stages ---- */

/* `lock` held. Moves the stage into the queue, and leaves it locked. */
static void lock_and_empty(struct disk *disk, struct disk_stage *stage)
{
    spin_lock(&stage->lock);
    if (buf_size(&stage->effects) > 0) {
        disk_log_add_effects(disk->log, buf_bytes(&stage->effects));
        buf_reset(&stage->effects, SIZE_MAX);
        /* If it wraps around, an old ticket only has the stage emptied early. */
        atomic_fetch_add(&stage->ticket, 1u << TICKET_WORKER_BITS);
    }
}

/* Releases `lock`, and asks for a kick if the writer is due. */
static void unlock_after_adding(struct disk *disk, enum disk_cause cause)
{
    const uint64_t untaken = disk->log->position - disk->taken;
    const bool is_due = untaken >= DISK_KICK_BYTES ||
                        (untaken > 0 && cause == DISK_CHANGE && disk_is_awaited(disk));
    disk_unlock(disk);
    if (is_due) {
        atomic_store_explicit(&disk->wants_kick, true, memory_order_release);
    }
}

static void empty_stage(struct disk *disk, struct disk_stage *stage)
{
    spin_lock(&disk->lock);
    lock_and_empty(disk, stage);
    spin_unlock(&stage->lock);
    unlock_after_adding(disk, DISK_CHANGE);
}

/* Slot lock held. Queues the slot's staged effects, unless they are in `own`, which may be NULL. */
static void keep_order(struct disk *disk, const struct copy *copy, const struct disk_stage *own)
{
    const uint32_t ticket = copy->disk_stage;
    if (ticket != 0) {
        struct disk_stage *stage = &disk->stages[ticket % (1u << TICKET_WORKER_BITS) - 1];
        if (stage != own && atomic_load(&stage->ticket) == ticket) {
            empty_stage(disk, stage);
        }
    }
}

/* Slot lock held. Returns the position for disk_add_or_lend; 0 = there is no memory. */
static uint64_t add_to_stage(struct disk *disk, struct disk_stage *stage, const struct op *op)
{
    struct copy *copy = &disk->node->slots[op->slot].copy;
    keep_order(disk, copy, stage);
    spin_lock(&stage->lock);
    if (buf_size(&stage->effects) + op_size(op) > STAGE_SIZE) {
        spin_unlock(&stage->lock);
        empty_stage(disk, stage);
        spin_lock(&stage->lock);
    }
    uint64_t position = 0;
    if (stage->effects.capacity > 0 || buf_reserve(&stage->effects, STAGE_SIZE) == TORC_OK) {
        op_encode(&stage->effects, op);
        copy->disk_stage = atomic_load_explicit(&stage->ticket, memory_order_relaxed);
        position = stage->taken + 1; /* the writer's next step takes the effect */
        stage->was_used = true;
    } else {
        buf_reset(&stage->effects, 0);
    }
    spin_unlock(&stage->lock);
    return position;
}

void disk_end_round(struct worker *worker)
{
    struct disk *disk = &worker->node->disk;
    struct disk_stage *stage = &disk->stages[worker->index];
    if (stage->was_used) { /* another thread may have emptied it, but has woken no writer */
        stage->was_used = false;
        empty_stage(disk, stage);
    }
}

void disk_lock(struct disk *disk)
{
    spin_lock(&disk->lock);
    for (unsigned i = 0; i < disk->node->config.threads; i++) {
        lock_and_empty(disk, &disk->stages[i]);
        spin_unlock(&disk->stages[i].lock);
    }
}

/* All stages stay locked until they know the new `taken`. An effect that came in between would wait
 * for a position that this step syncs. */
void disk_lock_and_take(struct disk *disk)
{
    const unsigned count = disk->node->config.threads;
    spin_lock(&disk->lock);
    for (unsigned i = 0; i < count; i++) {
        lock_and_empty(disk, &disk->stages[i]);
    }
    disk->taken = disk->log->position;
    for (unsigned i = 0; i < count; i++) {
        disk->stages[i].taken = disk->taken;
        spin_unlock(&disk->stages[i].lock);
    }
}

/* ---- operations ---- */

/* Takes `large` over, which may be NULL. Sets *is_queued if the log has queued `large`. */
static uint64_t add(struct disk *disk, const struct op *op, enum disk_cause cause,
                    struct disk_batch *large, bool *is_queued)
{
    const bool has_batch = large != NULL;
    keep_order(disk, &disk->node->slots[op->slot].copy, NULL);
    spin_lock(&disk->lock);
    if (has_batch && op_size(op) > disk->log->queued_max / 4) {
        disk->log->queued_max += 2 * op_size(op); /* see disk_limit_queue */
    }
    const uint64_t held = disk->log->held;
    disk_log_add(disk->log, op, cause, &large);
    /* Several workers may have seen the same room. Each pauses after its slice, so that is no
     * reason to break the log, and the repair would only meet the same race. */
    if (cause == DISK_CHECKPOINT) {
        disk->held_max += beyond(disk->log->held, held);
    }
    const uint64_t position = disk->log->position;
    unlock_after_adding(disk, cause);
    *is_queued = has_batch && large == NULL;
    if (large != NULL) {
        disk_batch_destroy(large);
    }
    return position;
}

uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause)
{
    /* Dropping is safe: after the log is opened, a checkpoint writes each slot under its lock. */
    if (!atomic_load_explicit(&disk->listens, memory_order_relaxed)) {
        return 0;
    }
    bool is_queued = false;
    return add(disk, op, cause, op_size(op) >= LARGE_OP_SIZE ? disk_batch_create(op, false) : NULL,
               &is_queued);
}

/* The loan goes on while the writer writes DISK_SYNC_BYTES in each DISK_PATIENCE_MS. */
static uint64_t lend(struct worker *helper, const struct op *op, enum disk_cause cause)
{
    struct disk *disk = &helper->node->disk;
    bool is_lent = false;
    assert(helper->is_helper);
    const uint64_t position = add(disk, op, cause, disk_batch_create(op, true), &is_lent);
    uint64_t written = atomic_load(&disk->written);
    while (is_lent && !disk_await(disk, position)) {
        activity_advance(&helper->activity);
        spin_lock(&disk->lock);
        if (atomic_load(&disk->written) < written + DISK_SYNC_BYTES && disk->log->done < position) {
            disk_log_break(disk->log);
        }
        written = atomic_load(&disk->written);
        disk_unlock(disk);
    }
    return position;
}

uint64_t disk_add_or_lend(struct disk *disk, struct worker *thread, const struct op *op,
                          enum disk_cause cause)
{
    struct node *node = disk->node;
    if (thread != NULL && !thread->is_helper && op->kind == OP_EFFECT &&
        (op->flags & OP_FLAG_MISSED) == 0 && op_size(op) <= STAGED_OP_SIZE_MAX &&
        atomic_load_explicit(&disk->listens, memory_order_relaxed)) {
        const uint64_t position = add_to_stage(disk, &disk->stages[thread->index], op);
        if (TORC_LIKELY(position != 0)) {
            return position;
        }
    }
    if (thread == NULL || !thread->is_helper || op_size(op) < LARGE_OP_SIZE ||
        !spin_is_held_long(&node->slots[op->slot].lock) || !atomic_load(&disk->listens)) {
        return disk_add(disk, op, cause);
    }
    const int64_t size = (int64_t)op_size(op);
    ledger_enter(node, ACCOUNT_LOG, size); /* first, so that other helpers see the copy coming */
    const bool fits = ledger_balance(&node->ledger, ACCOUNT_LOG) <= disk_bound(disk);
    const uint64_t position = fits ? disk_add(disk, op, cause) : 0;
    ledger_enter(node, ACCOUNT_LOG, -size);
    return fits ? position : lend(thread, op, cause);
}

bool disk_await(struct disk *disk, uint64_t position)
{
    const uint64_t until_ms = clock_monotonic_ms() + DISK_PATIENCE_MS;
    const struct timespec until = {(time_t)(until_ms / 1000), (long)(until_ms % 1000) * 1000000};
    disk_kick(disk);
    pthread_mutex_lock(&disk->mutex);
    atomic_fetch_add(&disk->awaiters, 1);
    while (atomic_load(&disk->done) < position &&
           pthread_cond_timedwait(&disk->advanced, &disk->mutex, &until) == 0) {
    }
    atomic_fetch_sub(&disk->awaiters, 1);
    pthread_mutex_unlock(&disk->mutex);
    return atomic_load(&disk->done) >= position;
}

uint64_t disk_position(struct disk *disk)
{
    disk_lock(disk);
    const uint64_t position = disk->log->position;
    disk_unlock(disk);
    return position;
}

void disk_set_alarm(struct disk *disk, uint64_t bytes)
{
    spin_lock(&disk->lock);
    disk->alarm_at = disk->log->position + bytes;
    spin_unlock(&disk->lock);
}

uint64_t disk_effect_bytes(struct disk *disk)
{
    spin_lock(&disk->lock);
    const uint64_t bytes = disk->log->effect_bytes;
    spin_unlock(&disk->lock);
    return bytes;
}

void disk_want_snapshot(struct node *node, struct answer *answer)
{
    struct disk *disk = &node->disk;
    if (atomic_load(&node->config.persist) != PERSIST_SNAPSHOT) {
        return;
    }
    const uint64_t count = cuts_now(&node->cuts);
    uint64_t seen = atomic_load(&disk->snapshot_wanted);
    while (seen < count && !atomic_compare_exchange_weak(&disk->snapshot_wanted, &seen, count)) {
    }
    ack_set_add(&answer->acks, disk->snapshots, count + 1, count + 1);
    disk_wake_control(disk);
}

void disk_wake_waiting(struct disk *disk, struct replica_stream *stream)
{
    const struct node *node = disk->node;
    const uint64_t bits = atomic_exchange(&stream->waiting, 0);
    for (unsigned i = 0; i < node->worker_count && !atomic_load(&node->stopping); i++) {
        if ((bits >> i & 1) != 0) {
            worker_wake(node->workers[i]);
        }
    }
}

void disk_kick(struct disk *disk)
{
    pthread_mutex_lock(&disk->mutex);
    disk->is_kicked = true;
    pthread_mutex_unlock(&disk->mutex);
    pthread_cond_signal(&disk->kicked);
}

void disk_wake_control(struct disk *disk)
{
    ev_async_send(disk->control_loop, &disk->wake);
}
