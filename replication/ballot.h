/*
 * The votes of the slots that take part in a transaction, beside its home slot, as the node that
 * leads the home slot counts them. The transaction may be decided when all of them have voted yes.
 * Pure; one owner.
 */
#ifndef TORC_REPLICATION_BALLOT_H
#define TORC_REPLICATION_BALLOT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "replication/copy_transaction.h"

struct ballot_part {
    uint16_t slot;
    bool asked; /* for its vote; the owner sets it */
    bool voted;
    uint8_t vote;  /* enum transaction_vote */
    uint64_t hold; /* see copy_hold */
};

/* Zeroed = nobody takes part. */
struct ballot {
    struct ballot_part *parts; /* owned */
    size_t count;
    uint16_t *by_slot; /* index of each part + 1; NULL while they are few, or without memory */
    bool break_decide_early; /* a deliberate mistake: does not wait for all votes */
};

void ballot_deinit(struct ballot *ballot);
/* A slot is held. 0 or TORC_ENOMEM. */
int ballot_add(struct ballot *ballot, uint16_t slot, uint64_t hold) TORC_MUST_USE;
/* NULL: the slot does not take part. Borrowed until the next ballot_add. */
const struct ballot_part *ballot_find(const struct ballot *ballot, uint16_t slot);
void ballot_vote(struct ballot *ballot, uint16_t slot, enum transaction_vote vote);

enum ballot_result { BALLOT_OPEN, BALLOT_YES, BALLOT_NO };
enum ballot_result ballot_result(const struct ballot *ballot);
/* Appends the slots that have prepared effects, u16 each: what copy_decide wants to know. */
void ballot_prepared(const struct ballot *ballot, struct buf *out);

#endif
