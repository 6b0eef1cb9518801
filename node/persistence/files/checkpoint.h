/*
 * A checkpoint writes full copies of the slots into the log, so that older segments can be deleted.
 * There is no fork: each worker writes its share of the slots, a slice at a time, as for a refill.
 * It skips a slot whose chain needs no segment before disk.checkpoint_from. While a worker has
 * clients it keeps to a rate, which rises with their writes, so that the files stay bounded.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_CHECKPOINT_H
#define TORC_NODE_PERSISTENCE_FILES_CHECKPOINT_H

#include "node/core/worker.h"

/* One worker's part. Only that worker touches it, unless said. */
struct checkpoint {
    _Atomic uint64_t done; /* any thread: the number of the last checkpoint that it has finished */
    uint64_t number;       /* of the checkpoint that the worker is writing */
    uint32_t slot;         /* the next slot to write */
    bool has_skipped;      /* some slots were busy, so the worker goes through all slots again */
    bool again;            /* call disk_step again at once */
    struct slot
        *awaited;      /* a slot that a transaction holds (core/slots/slot_turns.h); NULL = none */
    int64_t allowance; /* bytes that the rate allows now */
    uint64_t counted_us, rest_until_us, has_clients_until_us; /* monotonic clock */
    uint64_t effect_bytes, commands;                          /* as of counted_us */
    uint64_t had_memory_us; /* when the node was last seen below its ceiling; monotonic clock */
};

static inline bool disk_is_used(const struct node *node)
{
    return TORC_UNLIKELY(atomic_load_explicit(&node->disk.is_used, memory_order_relaxed));
}
/* True while the worker has not finished its part of the latest checkpoint. */
static inline bool checkpoint_is_wanted(const struct worker *worker)
{
    const struct disk *disk = &worker->node->disk;
    return disk_is_used(worker->node) &&
           atomic_load(&disk->checkpoints[worker->index].done) != atomic_load(&disk->checkpoint);
}
static inline bool checkpoint_has_work(const struct worker *worker)
{
    return disk_is_used(worker->node) && worker->node->disk.checkpoints[worker->index].again;
}

/* How much a checkpoint may add to a queue of `queued` bytes. It leaves room for the writes. */
uint64_t checkpoint_room(const struct disk *disk, uint64_t backlog);
/* The queue's size for checkpoint_room. Its memory counts, not only its bytes: each large value
 * ends a batch, which may be nearly empty. The disk's lock held. */
uint64_t checkpoint_backlog(const struct disk_log *log);

/* For each round of a worker's loop: queues its effects, goes on with the checkpoint, and wakes
 * the writer. */
void disk_step(struct worker *worker);

/* Control thread. Has the workers write every slot that has no chain, or needs a segment before
 * `from`. Each worker wakes the control thread when it is done. */
void checkpoint_begin(struct node *node, uint32_t from);
/* Any thread. Wakes the workers, whose checkpoint may have paused for a long queue. */
void checkpoint_resume(struct node *node);
/* True if all workers have finished the latest checkpoint. */
bool checkpoint_is_done(const struct node *node);
/* When no other thread uses the slots any more: writes every complete copy that has no chain, and
 * logs that the incomplete copies are gone. False: the log has broken. */
bool checkpoint_at_stop(struct node *node, const struct copy_adapter *adapter) TORC_MUST_USE;

#endif
