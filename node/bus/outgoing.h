/*
 * Sends large frames in parts, round-robin, so that other frames need not wait behind them. Only a
 * few parts are in flight at a time, because bytes in the kernel's buffers delay other frames too.
 * A frame's first part is small, and no part follows it until the receiver has room for the frame.
 * See FRAME_PART.
 */
#ifndef TORC_NODE_BUS_OUTGOING_H
#define TORC_NODE_BUS_OUTGOING_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/bus/bus_frame.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct outgoing_frame;

struct outgoing {
    struct outgoing_frame *first, *last; /* in the order of their next parts */
    size_t size;                         /* bytes not sent yet */
    unsigned under_way;                  /* parts that the receiver has not read */
    bool awaits_room;                    /* the newest of them is a first part */
};

/* Queues a frame. Its payload is that of `frame`, which is copied, followed by `body`, which is
 * borrowed until it is sent or dropped. 0 or TORC_ENOMEM. */
int outgoing_add(struct outgoing *outgoing, const struct frame *frame,
                 struct bytes body) TORC_MUST_USE;
/* As outgoing_add, but takes ownership of `body`, even on failure. */
int outgoing_add_owned(struct outgoing *outgoing, const struct frame *frame,
                       struct buf *body) TORC_MUST_USE;
/* Appends the next part to `out`. False: there is none, or too many are in flight. If that was a
 * frame's last part, sets *left to the frame's id. */
bool outgoing_next(struct outgoing *outgoing, struct buf *out, uint64_t *left);
/* The receiver has read a part. */
void outgoing_taken(struct outgoing *outgoing);
/* Drops the frame with that id, if it is queued. Tells the receiver, if a part was already sent. */
void outgoing_drop(struct outgoing *outgoing, uint64_t id, struct buf *out);
/* Drops all frames, when the connection has ended. */
void outgoing_clear(struct outgoing *outgoing);

#endif
