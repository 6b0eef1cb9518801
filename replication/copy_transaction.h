/*
 * A slot's part in a transaction over several slots. The functions are those of the node that leads
 * the slot; members are told through the stream (copy.h). The caller holds the slot's lock.
 *
 *      copy_hold ─► copy_note_effects ... ─► copy_prepare ─► copy_settle       any slot
 *      copy_hold ─► copy_note_effects ... ─► copy_decide  ─► copy_forget       the home slot
 *
 * What the transaction changes is changed at once, with a journal that can undo it. A slot that
 * votes to commit goes back by its journal, and keeps the effects unapplied, as all of its members
 * do. So a copy is never ahead of the decision. A transaction that only reads takes the same steps,
 * with a share in place of each hold: see copy_lock.h.
 */
#ifndef TORC_REPLICATION_COPY_TRANSACTION_H
#define TORC_REPLICATION_COPY_TRANSACTION_H

#include "replication/copy_lock.h"

/* True if the changes in the slot are those of this transaction, executed at this clock. */
bool copy_is_held_at(const struct copy *copy, const struct transaction_name *name, uint64_t clock);
/* Says at which clock the transaction executes, if it has the slot. What it has done here at
 * another clock is undone, and it keeps the slot; without memory it loses it. */
void copy_set_hold_clock(struct copy *copy, const struct copy_host *host,
                         const struct transaction_name *name, uint64_t clock);
/* Notes what a command of the transaction has changed, after it was executed. The text is consumed
 * (base/consume.h). */
void copy_note_effects(struct copy *copy, const struct copy_host *host,
                       const struct effects *effects);
/* True if the transaction has written a key that a read may have seen since its clock was set. It
 * then comes after that read, and must not act on an earlier time. */
bool copy_was_overtaken(const struct copy *copy, const struct transaction_name *name);

/* From now on no older transaction may take the slot: the votes of the others are asked for. False:
 * the hold is lost. For the home slot. */
bool copy_fix_hold(struct copy *copy, const struct transaction_name *name,
                   uint64_t hold) TORC_MUST_USE;

enum transaction_vote {
    VOTE_NO,       /* the hold was lost: the transaction must begin again */
    VOTE_READ,     /* yes. Nothing was written, and the slot is free again */
    VOTE_PREPARED, /* yes. The slot waits for the decision */
};
/* The vote may leave once the slot's members have acknowledged all they were sent, and the lease
 * has been looked at again. `hold` is 0 if the request has followed the slot's first step without
 * waiting for its reply.
 *
 * `stays`: a hold waits for the decision even if nothing was written. Else others could change what
 * the transaction has read here before it reads elsewhere, or while a replica of a slot that it
 * writes still answers with the old value. The transaction must not wait for any slot afterwards,
 * because no older one can take this one from it. */
enum transaction_vote copy_prepare(struct copy *copy, const struct copy_host *host,
                                   const struct transaction_name *name, uint64_t hold,
                                   bool stays) TORC_MUST_USE;

/* Decides in the home slot, with the slot's own effects and the outcome of the write, if it has a
 * name. `prepared`: the slots that have voted VOTE_PREPARED, u16 each. Nobody may hear of the
 * decision until the members have acknowledged it and the lease has been looked at again. False:
 * the hold is lost, and nothing is decided. */
bool copy_decide(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, uint64_t hold, struct bytes prepared,
                 const struct write_name *write_name, struct bytes reply) TORC_MUST_USE;

/* What the home slot says of a transaction. It is an answer like that to any read: see
 * copy_prepare. */
enum transaction_state {
    TRANSACTION_ELSEWHERE, /* this node does not serve the home slot */
    TRANSACTION_RUNNING,
    TRANSACTION_DECIDED,
    TRANSACTION_UNKNOWN, /* it will never be decided; or every slot has heard that it was */
};
enum transaction_state copy_find_transaction(const struct copy *copy,
                                             const struct transaction_name *name);

/* Ends the transaction in a slot other than the home slot: it counts, or not. True if the slot has
 * nothing of it any more; the home slot may hear that once the members have acknowledged it. False:
 * not now, ask again. */
bool copy_settle(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, bool counts) TORC_MUST_USE;
/* Every prepared slot has settled: the home slot forgets the decision. */
void copy_forget(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name);

/* What the transaction that has the slot has changed, or will change if it counts; borrowed until
 * the slot changes. False: there is none. */
bool copy_pending_effects(const struct copy *copy, struct prepared_effects *out);

#endif
