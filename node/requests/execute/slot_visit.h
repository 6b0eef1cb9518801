/*
 * Lets a command without keys, such as DBSIZE or KEYS, lock slots one after the other. Only a
 * helper may wait for a slot, because the slot's holder may itself be waiting for a worker to send
 * the replication streams. So if a slot is not free, a worker defers the command (call_defer), and
 * a helper executes it from the start.
 *
 * A command normally waits until a transaction has released the slot. A command that is itself part
 * of a transaction (call->transaction) differs in three ways:
 * - It does not wait, since two such commands could deadlock. It sees the changes of its own
 *   transaction, and none of another.
 * - It still waits for a transaction that has voted in the slot, whose client may have its reply
 *   already. Such a transaction waits for no slot.
 * - It visits the slots that the thread's view assigns to this node, so that all nodes together
 *   visit each slot once, even while a slot moves.
 *
 * slot_visit_next and slot_visit_count skip the lock of a slot that this node does not lead, or
 * that is *quiet*: no transaction, helper or hand-over is at work in it, and its number of keys is
 * known (store/keys/key_counts.h). They do not advance such a slot's clock. Neither an empty slot
 * nor a count, which includes expired keys, shows what time it is.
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
    uint64_t ends_ms;        /* monotonic clock; 0 = it has not waited yet */
    bool is_own;             /* this node is responsible for the slot that was locked last */
    uint32_t prefetched_end; /* slot_visit_prefetch has dealt with the slots before this one */
    /* What slot_visit_next has found in the last word of 64 slots: */
    uint32_t word_end; /* the first slot after the word; 0 = none yet */
    uint64_t wanted;   /* the slots to visit */
    /* From slot_visit_read until slot_visit_end: */
    struct key_view keys; /* empty unless is_own */
    uint64_t now_ms;      /* the time to compare expiries with */
};

/* Waits for the slot's lock. */
void slot_lock_on_helper(struct worker *helper, struct slot *slot);
/* Locks the slot. False: the call is deferred, and the handler must return. */
bool slot_lock_or_defer(struct call *call, struct slot *slot) TORC_MUST_USE;
/* As slot_lock_or_defer, but also waits until a transaction has released the slot. False: the call
 * is deferred, or has replied that the transaction takes too long; the handler must return. */
bool slot_visit_lock(struct slot_visit *visit, struct slot *slot) TORC_MUST_USE;
/* As slot_visit_lock, and sets visit->keys to the slot's keys in `database`. */
bool slot_visit_read(struct slot_visit *visit, struct slot *slot, unsigned database) TORC_MUST_USE;
/* Unlocks the slot after slot_visit_read. */
void slot_visit_end(struct slot_visit *visit, struct slot *slot);

/* The first slot from `from` on that may have keys for the call, or that the call may have to wait
 * for; SLOT_COUNT if there is none. */
uint32_t slot_visit_next(struct slot_visit *visit, uint32_t from);
/* For a walk in the order of the slots that is about to read the slot `from`, and wants so many
 * more keys. Pulls the next slots into the CPU's cache, unless it has done so already. */
void slot_visit_prefetch(struct slot_visit *visit, uint32_t from, size_t key_count);
/* Counts the call's keys in the slots from `first` up to but not including `end`, with expired keys
 * that are not deleted yet. False as for slot_visit_lock. */
bool slot_visit_count(struct slot_visit *visit, uint32_t first, uint32_t end,
                      size_t *count) TORC_MUST_USE;

#endif
