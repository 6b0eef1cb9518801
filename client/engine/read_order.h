/*
 * Delays a write until the earlier reads of its key are answered. If a connection breaks, a read is
 * executed again, but a write with a request ID is not. The repeated read would then see the later
 * write. This applies to calls of one origin, as in slot_order.h, and is checked before
 * slot_order.h.
 *
 * The write waits in a queue, and later calls of the same origin and slot queue behind it. A call
 * with several keys counts as a call on every key of its slot.
 *
 * A read that has moved to a spare connection (spare_reads.h) delays all later calls of its origin
 * and slot in the same way. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_READ_ORDER_H
#define TORC_CLIENT_ENGINE_READ_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct wait_queue;

#define READ_ORDER_BUCKETS 1024

struct read_order {
    struct read_ticket *tickets[READ_ORDER_BUCKETS]; /* hash table of unanswered reads */
    struct wait_queue *queues[READ_ORDER_BUCKETS];   /* owned; hash table; no queue is empty */
    struct wait_queue *due;                          /* queues whose first call may be ready */
    size_t queue_count;
    size_t moved_count; /* unanswered reads that have moved */
};

/* For a call whose route is known. True if the call was queued here, or has failed for lack of
 * memory. */
bool read_order_defer(struct torc *handle, struct call *call);
/* To be called when a read moves to a spare connection. */
void read_order_note_move(struct torc *handle, struct call *call);
/* For the retry of a read that has moved. True: an earlier read of its origin and slot waits for
 * its own retry, and this one is delayed until then. */
bool read_order_delay_moved(struct torc *handle, struct call *call);
/* To be called when a call is completed. */
void read_order_completed(struct torc *handle, struct call *call);
/* Removes a call that waits here. */
void read_order_remove(struct torc *handle, struct call *call);
/* Dispatches the calls that no longer have to wait. */
void read_order_release(struct torc *handle);

#endif
