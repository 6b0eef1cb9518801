/*
 * The *pass*: each worker writes those of its slots that have no chain in the log, or one that
 * needs old segments (disk.pass_from). It does so a slice at a time, as for a refill. Beside
 * clients it keeps to a rate, which rises with their writes, so that the files stay bounded.
 */
#ifndef TORC_NODE_DISK_CHECKPOINT_H
#define TORC_NODE_DISK_CHECKPOINT_H

#include "node/core/worker.h"

#ifndef CHECKPOINT_QUEUE_BYTES
#define CHECKPOINT_QUEUE_BYTES (2u * 1024 * 1024) /* with so much in the queue a pass waits */
#endif

/* Of one worker. */
struct checkpoint {
    _Atomic uint64_t done; /* any thread: the number of the last pass that it has finished */
    uint64_t pass;         /* that it is making */
    uint32_t slot;         /* the next one */
    bool has_skipped;      /* some that were busy, so it goes round again */
    bool again;            /* call disk_step again at once */
    struct slot *awaited;  /* a transaction has it: see core/slot_turns.h; NULL = none */
    int64_t allowance;     /* bytes */
    uint64_t counted_us, rest_until_us, asked_until_us; /* monotonic clock */
    uint64_t effect_bytes, commands;                    /* as last seen */
};

static inline bool disk_is_used(const struct node *node)
{
    return TORC_UNLIKELY(atomic_load_explicit(&node->disk.is_used, memory_order_relaxed));
}
/* True while the worker has a pass to make. */
static inline bool checkpoint_is_wanted(const struct worker *worker)
{
    const struct disk *disk = &worker->node->disk;
    return disk_is_used(worker->node) &&
           atomic_load(&disk->checkpoints[worker->index].done) != atomic_load(&disk->pass);
}
static inline bool checkpoint_has_work(const struct worker *worker)
{
    return disk_is_used(worker->node) && worker->node->disk.checkpoints[worker->index].again;
}

/* A worker's part, in each round of its loop: goes on with the pass, and wakes the writer. */
void disk_step(struct worker *worker);

/* Control thread. Has a pass made, and returns its number. */
uint64_t checkpoint_begin(struct node *node, uint32_t from);
/* True if all workers have finished that pass or a later one. */
bool checkpoint_is_done(const struct node *node, uint64_t pass);
/* When no other thread uses the slots any more: makes a pass, and says of all other slots that
 * they are gone. False: the log has broken. */
bool checkpoint_at_stop(struct node *node, const struct copy_adapter *adapter) TORC_MUST_USE;

#endif
