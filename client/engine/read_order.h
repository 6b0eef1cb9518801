/*
 * Keeps the calls of one origin and slot behind its unanswered reads. This is checked before
 * slot_order.h, and only on Torc. There are two reasons to wait:
 *
 * - If a connection breaks, a read is executed again, but a write with a request ID is not. The
 *   repeated read would then see the later write. So a write waits for the earlier reads of its
 *   key. A call with several keys counts as a call on every key of its slot.
 * - The two lanes of quick_lane.h have no order between them, so the calls are in one lane at a
 *   time. A read follows unanswered calls into the ordinary lane, and a call for that lane waits
 *   for the quick reads. When a read leaves the quick lane, the later reads there are *void*: they
 *   were executed before it, so they are sent again too.
 *
 * A call waits in a queue, and later calls of the same origin and slot queue behind it. Requires
 * the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_READ_ORDER_H
#define TORC_CLIENT_ENGINE_READ_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct wait_queue;

#define READ_ORDER_BUCKETS 1024

struct read_order {
    struct read_ticket *tickets[READ_ORDER_BUCKETS]; /* hash table of unanswered calls */
    struct wait_queue *queues[READ_ORDER_BUCKETS];   /* owned; hash table; no queue is empty */
    struct wait_queue *due;                          /* queues whose first call may be ready */
    size_t quick_count;                              /* calls with a ticket for the quick lane */
};

/* For a call whose route is known. True if the call was queued here, or has failed for lack of
 * memory. Otherwise its lane is chosen. */
bool read_order_defer(struct torc *handle, struct call *call);
/* For a quick read: the one before it of the same origin and slot, which is on a connection; or
 * NULL. */
const struct call *read_order_find_earlier(const struct torc *handle, const struct call *call);
/* Puts a quick read into the ordinary lane. */
void read_order_leave_quick_lane(struct torc *handle, struct call *call);
/* To be called when a call is completed, and again when a completed call leaves its connection. */
void read_order_completed(struct torc *handle, struct call *call);
/* Removes a call that waits here. */
void read_order_remove(struct torc *handle, struct call *call);
/* Dispatches the calls that no longer have to wait. */
void read_order_release(struct torc *handle);

#endif
