/*
 * The part of persistence that every thread sees: the queue of the log
 * (replication/disk/disk_log.h), and the position that replies wait for with --persist always. All
 * else is in node/persistence/. Zeroed = persistence is off.
 *
 *      slots ─► disk_add ─► queue ─► the writer ─► files
 *                                        └─ a sync acknowledges `stream`, as a replica would
 *
 * Lock order: slot, then `lock`. `mutex` is taken alone.
 */
#ifndef TORC_NODE_CORE_DISK_H
#define TORC_NODE_CORE_DISK_H

#include "node/core/streams.h"
#include "node/os/spinlock.h"
#include "replication/disk/disk_log.h"

#include <ev.h>
#include <pthread.h>

#ifndef DISK_KICK_BYTES
#define DISK_KICK_BYTES DISK_BATCH_SIZE /* so much wakes the writer, even if no reply waits */
#endif

struct checkpoint;
struct task;
struct writer;

struct disk {
    /* constant */
    struct replica_stream *stream;  /* only its acknowledgements are used */
    struct writer *writer;          /* see persistence/files/writer.h */
    struct checkpoint *checkpoints; /* one for each worker: see persistence/files/checkpoint.h */
    struct ev_loop *control_loop;
    ev_async wake; /* only through disk_wake_control */

    /* lock */
    struct spinlock lock;
    struct disk_log *log;
    uint64_t taken;  /* position up to which the writer has taken the queue */
    bool was_open;   /* the log, at the last disk_unlock */
    bool holds_acks; /* the files lack earlier writes, so a sync acknowledges nothing */

    /* any thread */
    _Atomic bool is_used;        /* persistence is on, or has been on in this run */
    _Atomic bool listens;        /* disk_add has work: the log is open, or `is_awaited` */
    _Atomic bool is_awaited;     /* --persist always: replies and acknowledgements wait for syncs */
    _Atomic bool refuses_writes; /* --persist always, and the disk fails */
    _Atomic bool is_recovering;  /* no slot is taken over, since files may be about to bring it */
    _Atomic uint64_t left_out_epoch;  /* the last epoch in which a slot had no owner up */
    _Atomic bool wants_kick;          /* a worker is to wake the writer at the end of its round */
    _Atomic bool skips_last_snapshot; /* SHUTDOWN NOSAVE, or a second signal */
    _Atomic(struct task *) job;       /* of the loader, for worker 0 to pass to a helper */
    _Atomic uint64_t checkpoint;      /* number of the checkpoint that the workers are to write */
    _Atomic uint32_t checkpoint_from; /* slots that need an older segment are written again */

    /* mutex */
    pthread_mutex_t mutex;
    pthread_cond_t kicked;
    bool is_kicked;
};

/* Slot lock held. Offers an operation to the log, and returns its position. */
uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause);
/* The position after all operations that were offered so far. */
uint64_t disk_position(struct disk *disk);
/* The size of all effects that the log has ever queued. */
uint64_t disk_effect_bytes(struct disk *disk);
/* `lock` held. Sets the limit of the queue anew, unless a large operation has raised the limit and
 * may still be queued. */
void disk_limit_queue(struct disk *disk);
/* Releases `lock` after a call that may have opened, closed or broken the log. */
void disk_unlock(struct disk *disk);
/* Wakes the writer. No lock held. */
void disk_kick(struct disk *disk);
/* Any thread. Tells the control thread that something has happened for persistence. */
void disk_wake_control(struct disk *disk);

static inline bool disk_is_awaited(const struct disk *disk)
{
    return TORC_UNLIKELY(atomic_load_explicit(&disk->is_awaited, memory_order_relaxed));
}
static inline bool disk_has_synced(const struct disk *disk, uint64_t position)
{
    return atomic_load(&disk->stream->acked) >= position;
}

#endif
