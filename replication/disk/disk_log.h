/*
 * The writing side of a node's files: the queue of batches, and which slots have a chain that goes
 * on (disk_index.h). Pure; the caller has one lock around it.
 *
 * A *position* counts the bytes that were offered, also those that were not taken. An *era* is a
 * time in which the log was open; every chain ends with it.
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
    struct buf bytes; /* they begin with room for the header */
};

struct disk_chain {
    uint32_t base_segment;   /* in which its whole copy begins */
    uint32_t refill_era;     /* in which a whole copy has begun that has not ended, */
    uint32_t refill_segment; /* and where */
    uint64_t since_count;    /* it has every state of the slot after this count, */
    uint64_t base_count;     /* and after this one it needs no older segment */
};

/* Zeroed = closed. */
struct disk_log {
    bool is_open;
    bool is_broken; /* it was closed because something could not be written */
    uint32_t era;
    uint32_t segment; /* for the next batch */
    uint64_t position;
    uint64_t effect_bytes;  /* that were ever taken */
    uint64_t highest_count; /* of all operations that were taken */
    uint64_t queued;        /* bytes in batches that were not given back yet */
    uint64_t queued_max;    /* more break it */
    struct disk_batch *first, *last;
    struct disk_batch *spare;
    unsigned spare_count;
    uint32_t claim_segment;  /* that has `claim`; 0 = none */
    struct disk_claim claim; /* the last one */
    struct slot_set chained; /* their chains go on in this era. Apart, because every effect asks */
    struct disk_chain chains[SLOT_COUNT];
};

void disk_log_deinit(struct disk_log *log);

/* Begins an era, in that segment. */
void disk_log_open(struct disk_log *log, uint32_t segment);
/* Ends it. What is queued stays. */
void disk_log_close(struct disk_log *log);
/* Ends it, and drops what is queued. */
void disk_log_break(struct disk_log *log);

/* A batch for one large operation, so that it is copied without the lock. NULL without memory. */
struct disk_batch *disk_batch_create(const struct op *op);
void disk_batch_destroy(struct disk_batch *batch); /* NULL is allowed */

enum disk_cause {
    DISK_CHANGE,     /* the copy has changed, or is being replaced */
    DISK_CHECKPOINT, /* the copy is written as it is */
};
/* Takes the operation if it belongs to a chain. `view_epoch` is its count. `*large` is NULL, or
 * its batch; then it is moved if it is taken. Without memory or room the log breaks. An
 * OP_REFILL_BEGIN with OP_FLAG_LAST says that a refill was given up. */
void disk_log_add(struct disk_log *log, const struct op *op, enum disk_cause cause,
                  struct disk_batch **large);
/* For an OP_STORED_RESUME. `base_segment`: see disk_index_needs. */
void disk_log_resume(struct disk_log *log, const struct op *op, uint32_t base_segment);
/* The log must have all effects below the cut in those slots. */
void disk_log_claim(struct disk_log *log, const struct disk_claim *claim);

static inline bool disk_log_has_chain(const struct disk_log *log, unsigned slot)
{
    return log->is_open && slot_set_has(&log->chained, slot);
}
static inline bool disk_log_has_refill(const struct disk_log *log, unsigned slot)
{
    return log->is_open && log->chains[slot].refill_era == log->era;
}
/* True if the chains of all these slots reach back to the cut. */
bool disk_log_can_claim(const struct disk_log *log, const struct slot_set *slots, uint64_t cut);
/* The oldest segment that is needed once the cut is durable; 0 = all are. */
uint32_t disk_log_needs(const struct disk_log *log, uint64_t cut);

/* Takes all batches, the oldest first. The caller gives each back when it is written. */
struct disk_batch *disk_log_take(struct disk_log *log);
/* Returns the batch if the caller is to destroy it, else NULL. */
struct disk_batch *disk_log_give_back(struct disk_log *log, struct disk_batch *batch);

#endif
