#include "node/core/disk.h"

#define LARGE_OP_SIZE (DISK_BATCH_SIZE / 4)

void disk_unlock(struct disk *disk)
{
    const bool gates = disk_gates(disk);
    disk->withholds = disk->withholds || (gates && disk->log->is_broken);
    atomic_store_explicit(&disk->listens, disk->log->is_open || gates, memory_order_relaxed);
    atomic_store_explicit(&disk->stream->backlog_size, disk->log->queued, memory_order_relaxed);
    spin_unlock(&disk->lock);
}

uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause)
{
    /* Whoever opens the log has each slot written afterwards, under the slot's lock. */
    if (!atomic_load_explicit(&disk->listens, memory_order_relaxed)) {
        return 0;
    }
    struct disk_batch *large = op_size(op) >= LARGE_OP_SIZE ? disk_batch_create(op) : NULL;
    spin_lock(&disk->lock);
    if (large != NULL && op_size(op) > disk->log->queued_max / 4) {
        disk->log->queued_max += 2 * op_size(op); /* until the queue is empty: see limit_queue */
    }
    disk_log_add(disk->log, op, cause, &large);
    const uint64_t position = disk->log->position;
    const bool is_due =
        position - disk->taken >= DISK_KICK_BYTES || (cause == DISK_CHANGE && disk_gates(disk));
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
