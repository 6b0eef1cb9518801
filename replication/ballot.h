/*
 * The coordinator's tally of votes in a two-phase commit. It lists every slot of the transaction
 * except the home slot. The transaction may commit when all listed slots have voted yes. Pure; one
 * owner.
 */
#ifndef TORC_REPLICATION_BALLOT_H
#define TORC_REPLICATION_BALLOT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "replication/copy_transaction.h"

struct ballot_part {
    uint16_t slot;
    bool asked; /* a vote request was sent; set by the caller */
    bool voted;
    bool may_write; /* one of its steps has a write command; set by the caller */
    uint8_t vote;   /* enum transaction_vote */
    uint64_t hold;  /* the number of the lock: see copy_hold */
};

/* Zeroed = no slot takes part. */
struct ballot {
    struct ballot_part *parts; /* owned */
    size_t count, capacity;
    /* Index + 1 of each slot's part; NULL while parts are few, or without memory. */
    uint16_t *by_slot;
};

void ballot_deinit(struct ballot *ballot);
/* Adds a slot that the transaction has locked. 0 or TORC_ENOMEM. */
int ballot_add(struct ballot *ballot, uint16_t slot, uint64_t hold) TORC_MUST_USE;
/* NULL: the slot does not take part. Borrowed until the next ballot_add. */
struct ballot_part *ballot_find(const struct ballot *ballot, uint16_t slot);
void ballot_vote(struct ballot *ballot, uint16_t slot, enum transaction_vote vote);

enum ballot_result { BALLOT_OPEN, BALLOT_YES, BALLOT_NO };
enum ballot_result ballot_result(const struct ballot *ballot);
/* Appends the slots that have voted VOTE_PREPARED, u16 each, for copy_decide. */
void ballot_prepared(const struct ballot *ballot, struct buf *out);
/* Appends the slots that may still be locked, u16 each: all that have not voted VOTE_READ. */
void ballot_unreleased(const struct ballot *ballot, struct buf *out);

#endif
