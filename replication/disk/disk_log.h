/*
 * The write-ahead log before it reaches the files: a queue of batches for the writer. The log also
 * tracks which slots have a *chain*, that is a full copy in the files and every effect since
 * (disk_index.h). Pure; the caller holds one lock around it.
 *
 *                   open            break: a write has failed, or the queue is too long
 *          CLOSED ───────► OPEN ─────────────────────────────────────────────► BROKEN
 *            ▲ ▲   close   │ ▲                        open                      │ │
 *            │ └───────────┘ └──────────────────────────────────────────────────┘ │
 *            └──────────────────────────────── reset ─────────────────────────────┘
 *
 * A closed log may break too, if the writer fails at what was still queued. A log that is not open
 * drops operations, so each *opening* begins without chains. A *position* counts the bytes of all
 * operations that were offered, including the dropped ones.
 *
 * A large operation can be *lent*: its batch then points to the owner's bytes, which must stay as
 * they are until `done` has reached the operation's position.
 */
#ifndef TORC_REPLICATION_DISK_DISK_LOG_H
#define TORC_REPLICATION_DISK_DISK_LOG_H

#include "replication/disk/disk_format.h"
#include "replication/op.h"

#ifndef DISK_BATCH_SIZE
#define DISK_BATCH_SIZE (256u * 1024) /* usually at most; a large operation has its own batch */
#endif

struct disk_batch {
    struct disk_batch *next;
    uint32_t segment;
    uint8_t kind;     /* enum batch_kind */
    uint64_t end;     /* the position after its last operation */
    struct buf bytes; /* they begin with room for the header */
    /* They follow `bytes`. They may be read only under the log's lock, while log.done < end. */
    struct bytes lent[1 + OP_MORE];
};

struct disk_chain {
    uint32_t base_segment;   /* in which the chain's full copy begins */
    uint32_t refill_opening; /* a new full copy has begun in this opening, and is unfinished */
    uint32_t refill_segment; /* in which the unfinished copy begins */
    uint64_t since_count;    /* the files can give the slot at every cut above this count */
    uint64_t base_count;     /* cuts above this count need no segment before base_segment */
};

enum disk_log_state {
    DISK_LOG_CLOSED, /* operations are dropped on purpose; queued batches are still written */
    DISK_LOG_OPEN,   /* operations are queued */
    DISK_LOG_BROKEN, /* operations were lost, and the queue was dropped */
};

/* Zeroed = closed. */
struct disk_log {
    enum disk_log_state state;
    uint32_t opening; /* how often the log has been opened */
    uint32_t segment; /* for the next batch */
    uint64_t position;
    uint64_t effect_bytes;  /* of all effects that were ever queued */
    uint64_t highest_count; /* of all operations that were ever queued */
    uint64_t queued;        /* bytes in batches that the writer has not given back yet */
    uint64_t queued_max;    /* a longer queue breaks the log */
    uint64_t held;          /* the memory of the batches that `queued` counts */
    uint64_t end;           /* the position after the last operation that was queued */
    uint64_t done;          /* all batches up to this position were given back or dropped */
    struct disk_batch *first, *last;
    struct disk_batch *spare;
    unsigned spare_count;
    uint32_t claim_segment;  /* the segment that has `claim`; 0 = none */
    struct disk_claim claim; /* the last one that was queued */
    struct slot_set
        chained; /* slots with a chain. Not in `chains`, because every effect reads it */
    struct disk_chain chains[SLOT_COUNT];
};

void disk_log_deinit(struct disk_log *log);

/* The log must not be open. Its next batch goes to `segment`. */
void disk_log_open(struct disk_log *log, uint32_t segment);
/* Closes the log if it is open. The queue stays. */
void disk_log_close(struct disk_log *log);
/* In any state. Drops the queue. */
void disk_log_break(struct disk_log *log);
/* In any state. Drops the queue and closes the log, for files that are about to be deleted. */
void disk_log_reset(struct disk_log *log);

static inline bool disk_log_is_open(const struct disk_log *log)
{
    return log->state == DISK_LOG_OPEN;
}

/* All memory of batches, including the spare ones. */
static inline uint64_t disk_log_memory(const struct disk_log *log)
{
    return log->held + (uint64_t)log->spare_count * DISK_BATCH_SIZE;
}

/* A batch for one large operation, which is copied without the lock, or lent. NULL without
 * memory. */
struct disk_batch *disk_batch_create(const struct op *op, bool is_lent);
/* The size of the batch in the file. */
uint64_t disk_batch_size(const struct disk_batch *batch);
void disk_batch_destroy(struct disk_batch *batch); /* NULL is allowed */

enum disk_cause {
    DISK_CHANGE,     /* the copy has changed, or is being replaced */
    DISK_CHECKPOINT, /* the copy is written as it is */
};
/* Queues the operation if it belongs to a chain or to a full copy. op->view_epoch is its count
 * (cut.h). `*large` is NULL, or a batch from disk_batch_create, which is moved if it is queued.
 * Without memory or room the log breaks. An OP_REFILL_BEGIN with OP_FLAG_LAST says that a refill
 * was given up. */
void disk_log_add(struct disk_log *log, const struct op *op, enum disk_cause cause,
                  struct disk_batch **large);
/* As disk_log_add for each of these encoded effects, but with one copy for all. None has
 * OP_FLAG_MISSED, and together they fit into a batch. */
void disk_log_add_effects(struct disk_log *log, struct bytes effects);
/* Queues an OP_STORED_RESUME: the slot continues a chain of an earlier run, whose full copy begins
 * in `base_segment`. */
void disk_log_resume(struct disk_log *log, const struct op *op, uint32_t base_segment);
/* These slots no longer continue their chains, so their effects are dropped until a checkpoint has
 * written the slots. Nothing is queued: the chains stay valid in the files. */
void disk_log_end_chains(struct disk_log *log, const struct slot_set *slots);
/* Queues a claim. The log must have all effects below the cut in the claim's slots. */
void disk_log_claim(struct disk_log *log, const struct disk_claim *claim);

static inline bool disk_log_has_chain(const struct disk_log *log, unsigned slot)
{
    return disk_log_is_open(log) && slot_set_has(&log->chained, slot);
}
static inline bool disk_log_has_refill(const struct disk_log *log, unsigned slot)
{
    return disk_log_is_open(log) && log->chains[slot].refill_opening == log->opening;
}
/* True if the chains of all these slots reach back to the cut. */
bool disk_log_can_claim(const struct disk_log *log, const struct slot_set *slots, uint64_t cut);
/* The oldest segment that is needed once the cut is durable; 0 = all are. */
uint32_t disk_log_needs(const struct disk_log *log, uint64_t cut);

/* Takes the oldest batch; NULL = there is none. The caller gives it back before it takes the next
 * batch, so a break frees all the other batches, even while the disk hangs. */
struct disk_batch *disk_log_take(struct disk_log *log);
/* Returns the batch if the caller is to destroy it, else NULL. */
struct disk_batch *disk_log_give_back(struct disk_log *log, struct disk_batch *batch);

#endif
