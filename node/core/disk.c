#include "node/core/disk.h"

#define LARGE_OP_SIZE (DISK_BATCH_SIZE / 4)
#ifndef DISK_QUEUE_BYTES_MAX
#define DISK_QUEUE_BYTES_MAX (64u * 1024 * 1024)
#endif

/* With `always` the queue is bounded as a replica's stream is: by refusing writes. */
void disk_limit_queue(struct disk *disk)
{
    if (disk_is_awaited(disk) || disk->log->queued == 0 || disk->log->queued_max == UINT64_MAX) {
        disk->log->queued_max = disk_is_awaited(disk) ? UINT64_MAX : DISK_QUEUE_BYTES_MAX;
    }
}

void disk_unlock(struct disk *disk)
{
    const bool is_awaited = disk_is_awaited(disk);
    const bool is_broken = disk->log->state == DISK_LOG_BROKEN;
    const bool has_just_broken = is_broken && disk->was_open;
    disk->was_open = disk_log_is_open(disk->log);
    disk->holds_acks = disk->holds_acks || (is_awaited && is_broken);
    atomic_store_explicit(&disk->listens, disk->was_open || is_awaited, memory_order_relaxed);
    atomic_store_explicit(&disk->stream->backlog_size, disk->log->queued, memory_order_relaxed);
    spin_unlock(&disk->lock);
    if (has_just_broken) {
        disk_wake_control(disk);
    }
}

uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause)
{
    /* Dropping is safe: after the log is opened, a checkpoint writes each slot under its lock. */
    if (!atomic_load_explicit(&disk->listens, memory_order_relaxed)) {
        return 0;
    }
    struct disk_batch *large = op_size(op) >= LARGE_OP_SIZE ? disk_batch_create(op) : NULL;
    spin_lock(&disk->lock);
    if (large != NULL && op_size(op) > disk->log->queued_max / 4) {
        disk->log->queued_max += 2 * op_size(op); /* see disk_limit_queue */
    }
    disk_log_add(disk->log, op, cause, &large);
    const uint64_t position = disk->log->position;
    const bool is_due = position - disk->taken >= DISK_KICK_BYTES ||
                        (cause == DISK_CHANGE && disk_is_awaited(disk));
    disk_unlock(disk);
    if (is_due) {
        atomic_store_explicit(&disk->wants_kick, true, memory_order_release);
    }
    if (large != NULL) {
        disk_batch_destroy(large);
    }
    return position;
}

uint64_t disk_position(struct disk *disk)
{
    spin_lock(&disk->lock);
    const uint64_t position = disk->log->position;
    spin_unlock(&disk->lock);
    return position;
}

uint64_t disk_effect_bytes(struct disk *disk)
{
    spin_lock(&disk->lock);
    const uint64_t bytes = disk->log->effect_bytes;
    spin_unlock(&disk->lock);
    return bytes;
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
