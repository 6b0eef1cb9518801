/*
 * What the node's threads share of persistence: the queue of the log (replication/disk/disk_log.h),
 * and what replies and acknowledgements wait for. The rest is in node/disk/. Zeroed = it is off.
 *
 *      slots ─► disk_add ─► queue ─► the writer ─► files
 *                                        └─ a sync acknowledges `stream`
 *
 * Lock order: slot, then `lock`. `mutex` is taken alone.
 */
#ifndef TORC_NODE_CORE_DISK_H
#define TORC_NODE_CORE_DISK_H

#include "node/core/streams.h"
#include "node/os/spinlock.h"
#include "replication/disk/disk_log.h"

#include <pthread.h>

#ifndef DISK_KICK_BYTES
#define DISK_KICK_BYTES DISK_BATCH_SIZE /* the writer is woken for so much, if no reply waits */
#endif

struct checkpoint;
struct disk_files;
struct task;

struct disk {
    /* constant */
    struct replica_stream *stream;  /* only its acknowledgements are used */
    struct disk_files *files;       /* see disk/writer.h */
    struct checkpoint *checkpoints; /* one for each worker: see disk/checkpoint.h */

    /* lock */
    struct spinlock lock;
    struct disk_log *log;
    uint64_t taken; /* position up to which the writer has taken the queue */
    bool withholds; /* the files lack something, so no sync acknowledges anything */

    /* any thread */
    _Atomic bool is_used;        /* persistence is on, or has been */
    _Atomic bool listens;        /* the log is open, or `gates` */
    _Atomic bool gates;          /* --persist always: replies and acknowledgements wait for syncs */
    _Atomic bool refuses_writes; /* the same, and the disk fails */
    _Atomic bool is_recovering;  /* no slot is taken over, since files may be about to bring it */
    _Atomic uint64_t left_out_epoch; /* the last in which a slot had no owner up */
    _Atomic bool wants_kick;
    _Atomic bool skips_last_snapshot; /* SHUTDOWN NOSAVE, or a second signal */
    _Atomic(struct task *) job;       /* for worker 0 to pass to a helper */
    _Atomic uint64_t pass;            /* the number of the pass that workers are to make */
    _Atomic uint32_t pass_from;       /* it writes the slots whose chains need older segments */

    /* mutex */
    pthread_mutex_t mutex;
    pthread_cond_t kicked;
    bool is_kicked;
};

/* Slot lock held. Offers an operation to the log, and returns its position. */
uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause);
/* The position of all that was offered so far. */
uint64_t disk_position(struct disk *disk);
/* The size of all effects that the log has ever taken. */
uint64_t disk_effect_bytes(struct disk *disk);
/* Releases `lock` after a call that may have opened, closed or broken the log. */
void disk_unlock(struct disk *disk);
/* Wakes the writer. No lock held. */
void disk_kick(struct disk *disk);

static inline bool disk_gates(const struct disk *disk)
{
    return TORC_UNLIKELY(atomic_load_explicit(&disk->gates, memory_order_relaxed));
}
static inline bool disk_has_synced(const struct disk *disk, uint64_t position)
{
    return atomic_load(&disk->stream->acked) >= position;
}

#endif
