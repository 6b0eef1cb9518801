/*
 * Locks, decides and ends a transaction in a slot of which this node is the primary. These
 * functions wrap those of replication/copy_transaction.h: they also tell key listeners about the
 * changes, and wake the requests that wait for the slot. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_SLOT_STEPS_H
#define TORC_NODE_TRANSACTIONS_COMMIT_SLOT_STEPS_H

#include "node/core/slot.h"
#include "node/transactions/plan/rpc_messages.h"

struct node;
struct worker;

/* slot_try_lock and slot_unlock, for code that runs on a worker or on a helper. */
bool slot_enter(struct worker *thread, struct slot *slot) TORC_MUST_USE;
void slot_leave(struct worker *thread, struct slot *slot);
/* True if the slot is occupied by long work that is expected to end. Needs no lock. */
bool slot_is_worth_waiting(const struct node *node, const struct slot *slot);

/* Calls copy_hold, after setting the request's `queues` and `gives_way`. With `awaits_readers` it
 * tells the replicas to stop serving reads, and clears the flag once they have stopped. Returns
 * HOLD_ELSEWHERE if the node has no lease. */
enum hold_result slot_lock_for(struct worker *thread, struct slot *slot,
                               struct lock_request *request, uint64_t *hold) TORC_MUST_USE;
/* True if a read at a replica may miss what the transaction writes there. Slot lock held. */
static inline bool slot_is_read_elsewhere(const struct slot *slot,
                                          const struct transaction_head *head)
{
    return head->mode == LOCK_EXCLUSIVE && slot->copy.reads != READS_HERE;
}
/* See copy_release. */
void slot_release(struct worker *thread, struct slot *slot, const struct transaction_name *name);

/* See copy_settle. On a worker, a long transaction is passed to a helper, and the result is
 * false. `writer`: see struct transaction_head; 0 if it is not known. */
bool slot_settle(struct worker *worker, struct slot *slot, const struct transaction_name *name,
                 bool commits, uint64_t writer);
/* The arguments of copy_decide. */
struct decision {
    struct bytes prepared;               /* the slots that have prepared, u16 each */
    const struct request_id *request_id; /* NULL = none */
    struct bytes reply;
};
bool slot_decide(struct worker *worker, struct slot *slot, const struct transaction_head *head,
                 const struct decision *decision);
/* Wakes the requests that wait for the slot. Call it whenever a transaction may have unlocked
 * it. */
void slot_release_waiters(const struct worker *thread, struct slot *slot);

#endif
