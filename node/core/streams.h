/*
 * This node's replication streams, with their locks. There are as many streams to each peer as
 * workers. Stream k carries the slots with slot % workers == k, and worker k refills them. Any
 * worker may append to it under the slot's lock. One worker at a time sends it: see
 * replicas/stream_sender.h.
 *
 * A stream's *backlog* is what its replica has not acknowledged yet. It is in ACCOUNT_BACKLOG, so
 * it costs no key. While the backlogs take more than half of what the ledger allows, each stream
 * with a long backlog is *crowded*, and writes to its slots wait.
 *
 * Each worker has a *stage* in each stream, so that it takes the stream's lock once in a batch. It
 * opens the stage under that lock, which reserves a range of positions. Its next effects need only
 * the stage's own lock. The sender moves all open stages into the backlog, in the order of their
 * positions. So does whoever appends without a stage, and so a slot's operations keep their order.
 *
 * Lock order: slot, then stream, then stage.
 */
#ifndef TORC_NODE_CORE_STREAMS_H
#define TORC_NODE_CORE_STREAMS_H

#include "base/attributes.h"
#include "base/limits.h"
#include "node/os/mailbox.h"
#include "node/os/spinlock.h"
#include "replication/replication_stream.h"

#include <stdalign.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define ACK_SET_INLINE 4 /* so many streams fit into an ack_set without allocating */
#define WINDOW_PARTS 8   /* a refill_window slides by one part at a time */
#ifndef STREAM_BACKLOG_SIZE_SHORT
/* All streams to one peer share this size. A backlog within its share is not long. */
#define STREAM_BACKLOG_SIZE_SHORT (STREAM_BACKLOG_SIZE_MAX / 400)
#endif

#ifndef STREAM_STAGES_SIZE
#define STREAM_STAGES_SIZE (64u * 1024) /* all stages of one stream, at most */
#endif

struct node;
struct stream_sender;

struct stream_stage {
    alignas(CACHE_LINE) struct spinlock lock;
    /* its lock; while it is closed, its worker and the stream's lock */
    struct buf ops; /* empty = closed */
    uint64_t start; /* the position at which `ops` begin */
};

/* What all streams of a node share. */
struct stream_context {
    /* The slots that this node owns by the newest view. The control thread writes them, before it
     * closes the streams that the view ends. */
    _Atomic uint64_t owned[SLOT_COUNT / 64];
    _Atomic int64_t *account; /* the balance of ACCOUNT_BACKLOG; NULL = none */
};

/* Most of a stream's size. Only a thread that has found the stream open may use it, and only while
 * it keeps the lock of a slot or of the stream. */
struct stream_tables {
    _Atomic uint64_t refused[SLOT_COUNT / 64]; /* slots whose refill or catch-up is refused */
    struct stream_stage stages[];              /* by worker */
};

/* The slots whose refills have begun, but are not acknowledged. They are counted by their size in
 * memory, which may be several times their size in the stream. */
struct refill_window {
    unsigned newest; /* the part that takes the next slot */
    struct window_part {
        uint64_t bytes;
        uint64_t end; /* where the first slice of its newest slot ends */
    } parts[WINDOW_PARTS];
};

struct replica_stream {
    /* While `dirty`. It comes first, so that a mail can be cast to its stream. */
    alignas(CACHE_LINE) struct mail mail;

    /* constant after creation */
    uint16_t peer;       /* index in peers */
    unsigned shard;      /* its slots, and the worker that refills them */
    uint64_t generation; /* distinguishes it from earlier streams to the same peer */
    const struct stream_context *context; /* borrowed */
    struct stream_tables *tables;         /* NULL after replica_stream_shrink */
    uint64_t short_size;                  /* its share of STREAM_BACKLOG_SIZE_SHORT */
    unsigned stage_count;
    unsigned stage_size; /* the bytes, and so the positions, that each may take */

    struct spinlock lock;
    struct replication_stream stream; /* lock */
    uint64_t counted;                 /* lock; bytes in ACCOUNT_BACKLOG */
    bool sending; /* lock; its sender reads from the backlog, which must not be freed meanwhile */
    unsigned unfinished_count; /* lock; large operations of which only some parts are appended */
    unsigned open_count;       /* lock */
    uint8_t open[WORKERS_MAX]; /* lock; the open stages, by rising position */

    _Atomic unsigned sender_index; /* the worker that sends it; only that one changes it */
    struct stream_sender *sender;  /* that worker; NULL until needed */

    /* any thread */
    _Atomic uint64_t acked;        /* the position of stream.acked, to be read without the lock */
    _Atomic uint64_t backlog_size; /* bytes not acknowledged; an open stage counts as one */
    /* Counts acknowledgements, including repeated ones, by which a replica shows that it is
     * working on something large. */
    _Atomic uint64_t heard;
    _Atomic bool skipped_any;     /* stream.skipped is not empty */
    _Atomic bool replica_is_full; /* by its last acknowledgement: see ledger_is_full */
    /* The replica is no longer in the view, so replies do not wait for it. Replies about slots
     * that this node no longer owns fail. */
    _Atomic bool closed;
    _Atomic bool closing; /* about to be closed: slots must not start to use it again */
    _Atomic bool dirty;   /* it has new data, which its sender has not seen yet */
    /* It has data that is not urgent: it is sent with the next data, when a reply waits for it,
     * or once it has waited long enough: see stream_senders_tick. */
    _Atomic bool lazy;
    uint64_t checked;                   /* worker `shard`: end of the last copy check in it */
    struct refill_window window;        /* worker `shard` */
    _Atomic uint64_t waiting;           /* bit w: wake worker w at the next acknowledgement */
    _Atomic uint64_t wakes_held;        /* bit w: worker w then retries its held requests too */
    struct replica_stream *next_closed; /* peers lock; kept until the node stops */
};

struct replica_stream *replica_stream_create(uint16_t peer, unsigned shard, uint64_t generation,
                                             const struct stream_context *context,
                                             unsigned workers);
void replica_stream_destroy(struct replica_stream *stream);
/* Takes the lock, and moves the stages into the backlog. Without memory it ends the process,
 * because the copies would differ. */
void replica_stream_lock_whole(struct replica_stream *stream);
/* Updates backlog_size and the account. Lock held. */
void replica_stream_note_backlog(struct replica_stream *stream);
/* From now on no reply waits for the replica. */
void replica_stream_close(struct replica_stream *stream);
/* Frees the tables of a closed stream. Every slot must have been locked since it was closed. */
void replica_stream_shrink(struct replica_stream *stream);
/* Frees the buffers of a stream without a backlog. Only its sender may call it. */
void replica_stream_trim(struct replica_stream *stream);
/* True, once, if the replica has refused a refill or catch-up of the slot. Slot lock held. */
bool replica_stream_take_refusal(struct replica_stream *stream, uint16_t slot);
static inline bool replica_stream_is_long(const struct replica_stream *stream, unsigned factor)
{
    return atomic_load(&stream->backlog_size) * factor > stream->short_size;
}
/* True if the stream would be crowded if all backlogs were `factor` times as long. Any thread. */
bool replica_stream_is_crowded(const struct node *node, const struct replica_stream *stream,
                               unsigned factor);
/* Sets skipped_any if need be. Lock held. */
void replica_stream_note_skipped(struct replica_stream *stream);

/*
 * The stream positions that a reply waits for: one range for each stream. Zeroed = empty. May be
 * moved by assignment if the source is zeroed afterwards. ack_set_deinit frees the memory of a set
 * with many streams.
 */
struct ack_range {
    struct replica_stream *stream;
    uint64_t first; /* end of the first operation that the reply waits for */
    uint64_t last;
};

struct ack_set {
    size_t count;
    size_t capacity;        /* of `many` */
    struct ack_range *many; /* NULL while `few` suffices */
    struct ack_range few[ACK_SET_INLINE];
};

enum ack_state { ACKS_PENDING, ACKS_DONE, ACKS_FAILED };

void ack_set_deinit(struct ack_set *set);
/* Ends the process if there is no memory, because a reply must never leave before its
 * acknowledgements. */
void ack_set_add(struct ack_set *set, struct replica_stream *stream, uint64_t first, uint64_t last);
/* Adds all of `from`. */
void ack_set_merge(struct ack_set *set, const struct ack_set *from);
/* Says whether everything in the set is acknowledged. If something is pending and `worker_bit` is
 * not 0, that worker is woken at the next acknowledgement. ACKS_FAILED: a replica has skipped one
 * of the operations. Any thread. */
enum ack_state ack_set_state(const struct ack_set *set, uint64_t worker_bit);

/* A number that changes while the replicas that are still awaited send acknowledgements. These are
 * cumulative, so any of them is progress towards the set's positions. Any thread. */
uint64_t ack_set_heard(const struct ack_set *set);

/* Appends an operation. The caller marks the stream dirty and wakes its worker. Slot lock held. 0
 * or TORC_ENOMEM. */
int replica_stream_append(struct replica_stream *stream, const struct op *op,
                          uint64_t *position) TORC_MUST_USE;
/* The same through the stage of the calling worker. At the call, *position is that of the slot's
 * last operation in this stream. */
int replica_stream_stage(struct replica_stream *stream, unsigned worker, const struct op *op,
                         uint64_t *position) TORC_MUST_USE;

#endif
