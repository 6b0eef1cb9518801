/*
 * The part of persistence that every thread sees: the queue of the log
 * (replication/disk/disk_log.h), and the position that replies wait for with --persist always. All
 * else is in node/persistence/. Zeroed = persistence is off.
 *
 *      slots ─► a worker's stage ─► queue ─► the writer ─► files
 *        └─────── disk_add ──────────┘           └─ a sync acknowledges `stream`, as a replica
 * would
 *
 * A worker collects small effects in its *stage*, and moves them into the queue once in a round of
 * its loop. Any thread may move them sooner. It does so before it adds to a slot that has an effect
 * there, which keeps each slot's order. And disk_lock moves them, so that a claim follows them.
 *
 * The queue's memory is in ACCOUNT_LOG, so it costs no key. Its *bound* is half of what the ledger
 * allows. The other half is for operations that cannot wait, such as expiries.
 *
 *                   the queue outgrows its bound
 *          free ──────────────────────────────────► crowded: writes and replication streams wait
 *            ▲                                         │
 *            ├─────────────────────────────────────────┤ all that was queued then is written
 *            └──────────── the log breaks ◄────────────┘ the other half is full too, or, except
 *                                                        with `always`, DISK_PATIENCE_MS is over
 *
 * Lock order: slot, then `lock` or `mutex`, then the stages' locks, by the workers' order.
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

#ifndef DISK_SYNC_BYTES
#define DISK_SYNC_BYTES (4u * 1024 * 1024) /* the most that is unsynced, so each sync is short */
#endif
/* The log breaks if the writer keeps others waiting for so long. */
#define DISK_PATIENCE_MS 1000

struct answer;
struct checkpoint;
struct disk_stage;
struct node;
struct task;
struct worker;
struct writer;

/* Which writes a node's disk takes: see persistence/disk_health.h. Each value is stricter than the
 * one before. The values are sent to other nodes. */
enum disk_takes {
    DISK_TAKES_ALL = 0,
    DISK_TAKES_LATER = 1,     /* writes that add data wait a moment */
    DISK_TAKES_DELETIONS = 2, /* writes that add data are refused, as at the memory limit */
    DISK_TAKES_FLUSHES = 3,   /* only FLUSHALL and FLUSHDB */
    DISK_TAKES_NOTHING = 4,
};

struct disk {
    /* constant */
    struct node *node;
    struct replica_stream *stream; /* only its acknowledgements are used */
    struct replica_stream
        *snapshots;        /* as `stream`; its positions are counts: see disk_want_snapshot */
    struct writer *writer; /* see persistence/files/writer.h */
    struct checkpoint *checkpoints; /* one for each worker: see persistence/files/checkpoint.h */
    struct disk_stage *stages;      /* one for each worker */
    struct ev_loop *control_loop;
    ev_async wake; /* only through disk_wake_control */

    /* lock */
    struct spinlock lock;
    bool was_open;   /* the log, at the last disk_unlock */
    bool holds_acks; /* the files lack earlier writes, so a sync acknowledges nothing */
    struct disk_log *log;
    uint64_t taken;         /* position up to which the writer has taken the queue */
    uint64_t counted;       /* bytes in ACCOUNT_LOG */
    uint64_t check_at;      /* the position at which the queue is next compared with its bound */
    uint64_t alarm_at;      /* the position at which the control thread is woken; 0 = none */
    uint64_t crowded_until; /* the queue is crowded until log.done reaches this position */
    uint64_t held_max;      /* while the queue is crowded, more than this breaks the log */

    /* any thread */
    _Atomic uint64_t
        crowded_ms;             /* when the queue became crowded; monotonic clock; 0 = it is free */
    _Atomic uint64_t done;      /* copy of log.done */
    _Atomic uint64_t written;   /* bytes of batches that the writer has passed to the files */
    _Atomic uint32_t awaiters;  /* threads in disk_await */
    _Atomic bool is_used;       /* persistence is on, or has been on in this run */
    _Atomic bool listens;       /* the log is open or has a queue, or `is_awaited` */
    _Atomic bool is_awaited;    /* --persist always: replies and acknowledgements wait for syncs */
    _Atomic uint8_t takes;      /* enum disk_takes */
    _Atomic bool limits_writes; /* the disk of this node, or of a peer, does not take all writes */
    _Atomic bool stops_expiry;  /* such a disk could not log that a key has expired */
    _Atomic bool is_recovering; /* no slot is taken over, since files may be about to bring it */
    _Atomic uint64_t left_out_epoch;  /* the last epoch in which a slot had no owner up */
    _Atomic uint64_t snapshot_wanted; /* a reply waits for a snapshot above this count; 0 = none */
    _Atomic bool wants_kick;          /* a worker is to wake the writer at the end of its round */
    _Atomic bool skips_last_snapshot; /* SHUTDOWN NOSAVE, or a second signal */
    _Atomic(struct task *) job;       /* of the loader, for worker 0 to pass to a helper */
    _Atomic uint64_t checkpoint;      /* number of the checkpoint that the workers are to write */
    _Atomic uint32_t checkpoint_from; /* slots that need an older segment are written again */

    /* mutex */
    pthread_mutex_t mutex;
    pthread_cond_t kicked;
    pthread_cond_t advanced; /* `done` has grown */
    bool is_kicked;
};

/* Prepares the locks and the stages. writer.c creates all else. 0 or TORC_ENOMEM; call disk_deinit
 * in either case. */
int disk_init(struct disk *disk, struct node *node) TORC_MUST_USE;
void disk_deinit(struct disk *disk);
/* Slot lock held. Offers an operation to the log, and returns its position. */
uint64_t disk_add(struct disk *disk, const struct op *op, enum disk_cause cause);
/* As disk_add. But a worker stages a small effect, and returns a position that no sync passes
 * without that effect. A helper that holds the slot for long lends an operation that does not fit
 * into the bound, and waits until it is written or the log breaks. `thread`: the caller, or NULL.
 */
uint64_t disk_add_or_lend(struct disk *disk, struct worker *thread, const struct op *op,
                          enum disk_cause cause);
/* At the end of a worker's round: moves its stage into the queue. */
void disk_end_round(struct worker *worker);
/* The most memory that the queue may take before writes wait. */
uint64_t disk_bound(const struct disk *disk);
/* Applies the bound and the patience although the queue has not changed. No lock held. */
void disk_review(struct disk *disk);
/* The slow path of disk_holds_writes. */
bool disk_stays_crowded(struct disk *disk);
/* Blocks until log.done has reached the position. False: DISK_PATIENCE_MS is over. */
bool disk_await(struct disk *disk, uint64_t position);
/* The position after all operations that were offered so far. */
uint64_t disk_position(struct disk *disk);
/* Wakes the control thread once so many more bytes have been offered to the log. */
void disk_set_alarm(struct disk *disk, uint64_t bytes);
/* The size of all effects that the log has ever queued. */
uint64_t disk_effect_bytes(struct disk *disk);
/* `lock` held. Sets the limit of the queue anew, unless a large operation has raised the limit and
 * may still be queued. */
void disk_limit_queue(struct disk *disk);
/* Takes `lock`, and moves all stages into the queue. Call disk_unlock afterwards. */
void disk_lock(struct disk *disk);
/* As disk_lock, for the writer. It also sets `taken` to the log's position. */
void disk_lock_and_take(struct disk *disk);
/* Releases `lock` after a call that may have changed the log, and wakes those who wait for that. */
void disk_unlock(struct disk *disk);
/* For FLUSHALL, in the mode `snapshot`: asks for a snapshot with all that this node has seen, and
 * has the reply wait for it. A snapshot that fails ends the wait too, as in Redis. */
void disk_want_snapshot(struct node *node, struct answer *answer);
/* Wakes the workers that wait for an acknowledgement of the stream. */
void disk_wake_waiting(struct disk *disk, struct replica_stream *stream);
/* Wakes the writer. `lock` is not held. */
void disk_kick(struct disk *disk);
/* Any thread. Tells the control thread that something has happened for persistence. */
void disk_wake_control(struct disk *disk);

static inline bool disk_is_crowded(const struct disk *disk)
{
    return TORC_UNLIKELY(atomic_load_explicit(&disk->crowded_ms, memory_order_relaxed) != 0);
}
/* True if a write must wait. When the wait ends, all workers retry what they hold. */
static inline bool disk_holds_writes(struct disk *disk)
{
    return disk_is_crowded(disk) && disk_stays_crowded(disk);
}
static inline bool disk_is_awaited(const struct disk *disk)
{
    return TORC_UNLIKELY(atomic_load_explicit(&disk->is_awaited, memory_order_relaxed));
}
static inline bool disk_has_synced(const struct disk *disk, uint64_t position)
{
    return atomic_load(&disk->stream->acked) >= position;
}

#endif
