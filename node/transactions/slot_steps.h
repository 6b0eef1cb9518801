/*
 * Begins and ends a transaction in a slot that this node leads. What was changed is told to
 * listeners, and the requests that have waited for the slot go on. The caller holds the slot's
 * lock.
 */
#ifndef TORC_NODE_TRANSACTIONS_SLOT_STEPS_H
#define TORC_NODE_TRANSACTIONS_SLOT_STEPS_H

#include "node/core/slot.h"
#include "node/transactions/messages.h"

struct node;
struct worker;

/* slot_try_lock and slot_unlock, for code that runs on a worker or on a helper. */
bool slot_enter(struct worker *thread, struct slot *slot) TORC_MUST_USE;
void slot_leave(struct worker *thread, struct slot *slot);
/* True if the slot is occupied for long, by something that will end. Without the lock too. */
bool slot_is_worth_waiting(const struct node *node, const struct slot *slot);

/* See copy_hold; it sets `queues` and `gives_way`. With `awaits_readers` it recalls the reads of
 * replicas, and clears that once they have ended. HOLD_ELSEWHERE without a lease. */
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

/* See copy_settle. A worker leaves a long transaction to a helper, and returns false. */
bool slot_settle(struct worker *worker, struct slot *slot, const struct transaction_name *name,
                 bool counts);
/* See copy_decide. */
struct decision {
    struct bytes prepared;               /* slots */
    const struct write_name *write_name; /* NULL = none */
    struct bytes reply;
    uint64_t writer; /* see struct request */
};
bool slot_decide(struct worker *worker, struct slot *slot, const struct transaction_head *head,
                 const struct decision *decision);
/* After the slot may have been opened. */
void slot_release_waiters(struct node *node, struct slot *slot);

#endif
