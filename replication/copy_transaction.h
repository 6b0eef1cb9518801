/*
 * A slot's part in two-phase commit. These functions run at the slot's primary; the members learn
 * each step through the replication stream (copy.h). The caller holds the slot's lock.
 *
 *      copy_hold ─► copy_note_effects ... ─► copy_prepare ─► copy_settle       any other slot
 *      copy_hold ─► copy_note_effects ... ─► copy_decide  ─► copy_forget       the home slot
 *
 * The transaction changes the data in place, with an undo journal. A slot that votes to commit
 * rolls the changes back, and stores the effects unapplied, as its members do. So no copy is ever
 * ahead of the decision. A read-only transaction takes the same steps, with shared locks: see
 * copy_lock.h.
 */
#ifndef TORC_REPLICATION_COPY_TRANSACTION_H
#define TORC_REPLICATION_COPY_TRANSACTION_H

#include "replication/copy_lock.h"

/* True if the changes in the slot are those of this transaction, executed at this clock. */
bool copy_is_held_at(const struct copy *copy, const struct transaction_name *name, uint64_t clock);
/* Sets the clock at which the transaction executes, if it has the hold. Changes that it has made
 * here at another clock are undone. It keeps the hold, unless memory runs out. */
void copy_set_hold_clock(struct copy *copy, const struct copy_host *host,
                         const struct transaction_name *name, uint64_t clock);
/* Notes what a command of the transaction has changed, after it was executed. The text is consumed
 * (base/consume.h), and so is effects->value, unless `borrows`. Then the value must stay unchanged
 * until the hold ends. A hold can borrow one value. */
void copy_note_effects(struct copy *copy, const struct effects *effects, bool borrows);
/* If the hold has borrowed a value, appends its effects with an empty string in that value's place.
 * Unlike those of copy_pending_effects, these effects can be parsed. */
void copy_outline_effects(const struct copy *copy, struct buf *out);
/* True if the transaction has written a key that another client may have read since the
 * transaction's clock was set. The transaction is then ordered after that read, and must not act on
 * an earlier time. */
bool copy_was_overtaken(const struct copy *copy, const struct transaction_name *name);
/* Notes that the caller has undone the hold's changes before the vote, and has left the journal
 * open. No further command may be executed at this clock. Not in the home slot, which commits its
 * changes in place. */
void copy_note_early_undo(struct copy *copy);
bool copy_is_undone_early(const struct copy *copy);

/* For the home slot, before the votes are requested: from now on no older transaction may take the
 * lock. False: the lock is lost already. */
bool copy_fix_hold(struct copy *copy, const struct transaction_name *name,
                   uint64_t hold) TORC_MUST_USE;

enum transaction_vote {
    VOTE_NO,       /* the lock was lost: the transaction must restart */
    VOTE_READ,     /* yes. Nothing was written, and the slot is free again */
    VOTE_PREPARED, /* yes. The slot waits for the decision */
};
/* Votes. The vote may be sent once the members have acknowledged everything, and the lease has been
 * checked again. `hold` is 0 if the vote request was sent before the slot's first step had replied.
 *
 * With `stays`, a hold lasts until the decision even if nothing was written. Otherwise other
 * clients could change what the transaction has read here, before it reads elsewhere, or while a
 * replica of a slot that it writes still serves the old value. The transaction must not wait for
 * any lock afterwards, because no older transaction can take this slot from it. */
enum transaction_vote copy_prepare(struct copy *copy, const struct copy_host *host,
                                   const struct transaction_name *name, uint64_t hold,
                                   bool stays) TORC_MUST_USE;

/* Records the commit in the home slot, together with the slot's own effects and, for an idempotent
 * write, the outcome. `prepared` lists the slots that have voted VOTE_PREPARED, u16 each. The
 * decision must stay secret until the members have acknowledged it and the lease has been checked
 * again. False: the lock is lost, and nothing is decided. */
bool copy_decide(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, uint64_t hold, struct bytes prepared,
                 const struct request_id *request_id, struct bytes reply) TORC_MUST_USE;

/* The state of a transaction according to its home slot. Before it is sent, it needs
 * acknowledgements and the lease, as a vote does: see copy_prepare. */
enum transaction_state {
    TRANSACTION_ELSEWHERE, /* this node does not serve the home slot */
    TRANSACTION_RUNNING,
    TRANSACTION_DECIDED,
    TRANSACTION_UNKNOWN, /* it will never commit; or it has committed, and every slot knows that */
};
enum transaction_state copy_find_transaction(const struct copy *copy,
                                             const struct transaction_name *name);

/* Commits or aborts the transaction in a slot other than the home slot. True if the
 * slot is done with the transaction; the home slot may be told once the members have acknowledged
 * that. False: try again later. */
bool copy_settle(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, bool commits) TORC_MUST_USE;
/* Every prepared slot has settled: the home slot forgets the decision. */
void copy_forget(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name);

/* The uncommitted effects of the transaction that has the hold or has prepared; borrowed until the
 * slot changes. They lack a borrowed value. False: there is no such transaction. */
bool copy_pending_effects(const struct copy *copy, struct prepared_effects *out);
/* The bytes that the slot's locks, their queue and the uncommitted effects take. Also at a member.
 * The undo journal is left out: the store counts it. After an early undo, it stands for the
 * effects. */
size_t copy_transaction_memory(const struct copy *copy);

#endif
