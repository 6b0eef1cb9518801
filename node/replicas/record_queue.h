/*
 * Buffers the RDB records of a snapshot until the exporting node reads them. A large record may be
 * added in pieces. Records that are added meanwhile queue behind its end. Pure; one thread at a
 * time.
 *
 *      whole records ── piece ── piece ── open end ── whole records ── ...
 *
 * The reader may interleave what it takes with records of other queues, except while
 * `within_record` is set.
 */
#ifndef TORC_NODE_REPLICAS_RECORD_QUEUE_H
#define TORC_NODE_REPLICAS_RECORD_QUEUE_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

struct record_block;

/* Zeroed = empty. */
struct record_queue {
    struct record_block *first;
    size_t size;        /* bytes of records in the queue */
    size_t memory;      /* bytes allocated for them */
    bool within_record; /* what was taken so far ends in the middle of a record */
    bool failed;        /* something was not added for lack of memory: take nothing more */
};

void record_queue_deinit(struct record_queue *queue);

/* Adds a whole record of a key in that database. */
void record_queue_add(struct record_queue *queue, unsigned database, struct bytes record);
/* Begins a record that comes in pieces. Returns its open end, which belongs to the queue. NULL
 * without memory. */
struct record_block *record_queue_open(struct record_queue *queue, unsigned database);
/* Takes the piece over. After the last piece, `end` must not be used. */
void record_queue_add_piece(struct record_queue *queue, struct record_block *end, struct buf *piece,
                            bool is_last);

/* True if nothing can be taken before this record gets its next piece. `end` may be NULL. */
bool record_queue_awaits(const struct record_queue *queue, const struct record_block *end);
/* Moves at most `size_max` bytes to *out. */
void record_queue_take(struct record_queue *queue, size_t size_max, struct buf *out);

#endif
