/*
 * Keeps a write behind the earlier reads of its key, until those are answered. A read whose reply
 * is lost is executed again, and a named write is not. Had the write been sent, the read would see
 * it. This concerns calls of one origin, as in slot_order.h, and comes before that.
 *
 * The write waits at a *gate*, and later calls of its origin and slot wait behind it. A call with
 * several keys counts as one on all keys of its slot. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_READ_ORDER_H
#define TORC_CLIENT_ENGINE_READ_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct gate;

#define READ_ORDER_BUCKETS 1024

struct read_order {
    struct read_mark *marks[READ_ORDER_BUCKETS]; /* of unanswered reads; a hash table */
    struct gate *gates[READ_ORDER_BUCKETS];      /* owned; a hash table. None is empty */
    struct gate *due;                            /* whose first call may be free to go */
};

/* For a call whose route is known. True: it waits here, or has failed without memory. */
bool read_order_defer(struct torc *handle, struct call *call);
/* To be called when a call is completed. */
void read_order_completed(struct torc *handle, struct call *call);
/* Removes a call that waits here. */
void read_order_remove(struct torc *handle, struct call *call);
/* Dispatches the calls whose turn has come. */
void read_order_release(struct torc *handle);

#endif
