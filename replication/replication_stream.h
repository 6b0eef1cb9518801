/*
 * The sender's side of the stream towards one replica. It keeps what was appended and is not yet
 * acknowledged, so that a new connection can go on where a broken one stopped, without a refill.
 *
 *      acked ............ sent ............ appended        offsets, in bytes since the start
 *        |  in flight      |  to be sent     |
 *        +-- backlog ------------------------+
 *
 * The replica counts *offsets*. Replies and slots wait for *positions*. These have the same order,
 * but may have gaps. So a thread can reserve positions before it knows how many bytes it will add.
 *
 * Pure: the owner locks it and moves the bytes. The replica *skips* an operation that it does not
 * take; a skipped position never counts as acknowledged.
 */
#ifndef TORC_REPLICATION_REPLICATION_STREAM_H
#define TORC_REPLICATION_REPLICATION_STREAM_H

#include "base/attributes.h"
#include "replication/backlog.h"
#include "replication/op.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define STREAM_SKIPPED_MAX 4096 /* skipped positions that are remembered */

struct replication_stream {
    struct backlog backlog;
    uint64_t acked;
    uint64_t sent;
    uint64_t appended;
    uint64_t lead;    /* by which positions are ahead of offsets, since the last gap */
    struct buf leads; /* the same before each gap in the backlog */
    /* Every position up to here counts as skipped, because the exact list is lost. */
    uint64_t forgotten;
    uint64_t *skipped; /* end positions of the operations that were skipped, ascending; owned */
    size_t skipped_count;
    size_t skipped_capacity;
};

void stream_init(struct replication_stream *stream);
void stream_deinit(struct replication_stream *stream);

/* The position of an offset from `acked` to `appended`. */
uint64_t stream_position(const struct replication_stream *stream, uint64_t offset);
static inline uint64_t stream_end_position(const struct replication_stream *stream)
{
    return stream->appended + stream->lead;
}

/* Appends one operation and sets *position to its end: the replica has it once it has acknowledged
 * that position. 0 or TORC_ENOMEM (nothing appended). */
int stream_append(struct replication_stream *stream, const struct op *op,
                  uint64_t *position) TORC_MUST_USE;
/* Appends encoded operations, so that they begin at `position`, which is the end position or later.
 * 0 or TORC_ENOMEM (nothing appended). */
int stream_append_at(struct replication_stream *stream, struct bytes ops,
                     uint64_t position) TORC_MUST_USE;

/* Returns the next bytes to send, size 0 if there are none. They may begin and end in the
 * middle of an operation. Borrowed until they are acknowledged or the stream ends. */
struct bytes stream_to_send(const struct replication_stream *stream);
/* Notes that the first `size` of these bytes were sent. */
void stream_sent(struct replication_stream *stream, size_t size);

/* True if this node owns the slot by the newest view. */
typedef bool stream_owns(const void *context, uint16_t slot);
/* Call it before stream_end, when a view no longer relies on the replica. Unacknowledged operations
 * are safe in slots that this node owns, because this node has them. In all other slots they count
 * as skipped, because perhaps no node that can become the primary has them. */
void stream_abandon(struct replication_stream *stream, stream_owns *owns, const void *context);
/* After stream_abandon: accounts for an operation without sending it. Returns its end position. */
uint64_t stream_append_abandoned(struct replication_stream *stream, const struct op *op,
                                 bool owned);
/* Ends the stream: everything that was not skipped counts as acknowledged, and the backlog is
 * freed. */
void stream_end(struct replication_stream *stream);

/* The replica has acknowledged everything up to `offset`. An older offset is ignored. 0, or
 * TORC_ECORRUPT if that offset was never sent. */
int stream_ack(struct replication_stream *stream, uint64_t offset) TORC_MUST_USE;
/* The replica has skipped the operation that ends at `offset`. 0, TORC_ENOMEM, or TORC_ECORRUPT
 * (never sent, acknowledged already, or out of order). */
int stream_skip(struct replication_stream *stream, uint64_t offset) TORC_MUST_USE;
/* True if the replica skipped, or may have skipped, an operation whose end position is in
 * [first, last]. */
bool stream_was_skipped(const struct replication_stream *stream, uint64_t first, uint64_t last);

/* Resumes on a new connection. The replica has reported its offset, and the last offset that it
 * skipped (0 = none). On success, sending continues from `offset`. If that skip is new to the
 * sender, everything up to it counts as skipped. 0, or TORC_ESTALE if `offset` lies before the
 * backlog or after what was sent. */
int stream_resume(struct replication_stream *stream, uint64_t offset,
                  uint64_t skipped) TORC_MUST_USE;

#endif
