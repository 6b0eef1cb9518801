/*
 * How a command without keys locks slots, one after the other. Only a helper may wait for a slot:
 * whoever holds it may be waiting for a worker, which sends the streams. So on a worker the command
 * is deferred (call_defer) when a slot is not free, and a helper executes it from the start.
 */
#ifndef TORC_NODE_REQUESTS_SLOT_VISIT_H
#define TORC_NODE_REQUESTS_SLOT_VISIT_H

#include "base/attributes.h"
#include "node/commands/call.h"
#include "node/core/slot.h"

#include <stdbool.h>
#include <stdint.h>

struct slot_visit {
    struct call *call;
    uint64_t ends_ms; /* monotonic clock; 0 = it has not waited yet */
};

/* Locks the slot. False: the call is deferred, and the handler must return. */
bool slot_lock_or_defer(struct call *call, struct slot *slot) TORC_MUST_USE;
/* The same, but also waits until a transaction has left the slot. False: the call is deferred, or
 * has replied that the transaction takes too long; the handler must return. */
bool slot_visit_lock(struct slot_visit *visit, struct slot *slot) TORC_MUST_USE;

#endif
