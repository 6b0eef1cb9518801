/*
 * How a command without keys locks slots, one after the other. Only a helper may wait for a slot:
 * whoever holds it may be waiting for a worker, which sends the streams. So on a worker the command
 * is deferred (call_defer) when a slot is not free, and a helper executes it from the start.
 *
 * A command waits until a transaction has left the slot, unless it is part of a transaction itself
 * (call->transaction): two of those would wait for each other. Then it sees the changes of its own
 * transaction, and none of another. It still waits for a transaction that has voted in the slot,
 * whose client may have its reply already. Such a transaction waits for no slot.
 * And it counts the slots that the thread's view gives to this node, so that the nodes together
 * count each slot once, also while it moves.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_SLOT_VISIT_H
#define TORC_NODE_REQUESTS_EXECUTE_SLOT_VISIT_H

#include "base/attributes.h"
#include "node/commands/call.h"
#include "node/core/slot.h"
#include "node/store/keys/key_view.h"

#include <stdbool.h>
#include <stdint.h>

struct slot_visit {
    struct call *call;
    uint64_t ends_ms; /* monotonic clock; 0 = it has not waited yet */
    bool is_own;      /* the slot that was locked last belongs to this node's part */
    /* From slot_visit_read until slot_visit_end: */
    struct key_view keys; /* none unless is_own */
    uint64_t now_ms;      /* by which they have expired or not */
};

/* Locks the slot. False: the call is deferred, and the handler must return. */
bool slot_lock_or_defer(struct call *call, struct slot *slot) TORC_MUST_USE;
/* The same, but also waits until a transaction has left the slot. False: the call is deferred, or
 * has replied that the transaction takes too long; the handler must return. */
bool slot_visit_lock(struct slot_visit *visit, struct slot *slot) TORC_MUST_USE;
/* The same, and sets visit->keys to the slot's keys in that database. */
bool slot_visit_read(struct slot_visit *visit, struct slot *slot, unsigned database) TORC_MUST_USE;
/* Unlocks the slot after slot_visit_read. */
void slot_visit_end(struct slot_visit *visit, struct slot *slot);

#endif
