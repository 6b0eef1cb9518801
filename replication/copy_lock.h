/*
 * The lock that transactions over several slots take on a slot, at the node that leads it. The
 * caller holds the slot's mutex. copy_transaction.h says how a transaction ends.
 *
 *      a hold     exclusive: of the one transaction that may write here
 *      shares     of transactions that only read
 *      the queue  of those that wait for either, the oldest first
 *
 * While a slot is locked or has prepared effects, its stage is COPY_HELD: other writes wait, and no
 * key is removed. Reads go on, except those of *unfinished* keys, which the transaction has
 * written. Such a read comes before the transaction.
 *
 * Transactions never wait for each other in a circle (wound-wait; Rosenkrantz, Stearns and Lewis
 * 1978). A younger one waits for an older one. An older one takes the slot from a younger one,
 * which begins again and keeps its age. It waits only if the younger one is about to end.
 *
 * Transactions that are decided in different slots and want the same ones would meet at every turn.
 * So those that wait in the same home slot get the age of the one that ends there, and follow it as
 * a group. They pass no age on, so the others' turn comes.
 */
#ifndef TORC_REPLICATION_COPY_LOCK_H
#define TORC_REPLICATION_COPY_LOCK_H

#include "replication/copy.h"
#include "replication/transactions.h"

/* Of a transaction, whatever its attempts are named. The one with the lower count is older. */
struct transaction_age {
    uint64_t count; /* every node counts above what it hears */
    uint64_t run;   /* of the node that counted, if counts are equal */
};

enum lock_mode {
    LOCK_EXCLUSIVE,
    LOCK_SHARED,
    /* Also beside a hold whose transaction is still executing. The share is lost as soon as that
     * one writes or votes here. */
    LOCK_SHARED_BESIDE,
};

struct lock_request {
    struct transaction_name name;
    struct transaction_age age;
    enum lock_mode mode;
    bool follows; /* it has the age of the transaction before it in its home slot */
    bool queues;  /* if it has to wait, it keeps its place until it gets the slot or is released */
    bool is_queued;      /* it has asked before: without a place in the queue it gets nothing */
    bool has_voted;      /* no older one can take its other slots, so it must not wait for one */
    bool gives_way;      /* to commands that wait for the slot, and are not part of a transaction */
    bool awaits_readers; /* replicas that still answer reads: see copy_reads.h */
};

enum hold_result {
    HOLD_GRANTED,
    HOLD_WAITS,     /* ask again */
    HOLD_ELSEWHERE, /* this node does not lead the slot now */
    HOLD_REFUSED,   /* it would have to wait, and must not */
};
struct lock_grant {
    /* Of the hold or share, which all later calls must name: one that was lost and taken again is
     * another one. */
    uint64_t number;
    bool wounds_at_home; /* a transaction whose home slot this is has lost it */
};
/* Locks the slot for the transaction. If that is granted, `age` and `follows` may have changed. */
enum hold_result copy_hold(struct copy *copy, const struct copy_host *host,
                           struct lock_request *request, struct lock_grant *out) TORC_MUST_USE;
/* True if the transaction still has its hold or share, and may execute commands here. */
bool copy_is_held(const struct copy *copy, const struct transaction_name *name, uint64_t hold);
/* True if a transaction has the hold, or prepared effects. */
static inline bool copy_has_writer(const struct copy *copy)
{
    return copy->hold != NULL || transactions_has_prepared(copy->transactions);
}
/* True if the transaction has a place in the queue. */
bool copy_is_queued(const struct copy *copy, const struct transaction_name *name);
/* True if any transaction has. */
bool copy_has_queue(const struct copy *copy);

/* Gives up the transaction's hold, share or place in the queue, and undoes what it has done, unless
 * it has voted. The slot may do that at any time, and must if nobody serves the home slot: refills
 * of this slot wait for it, and a node that is to lead the home slot may need one first. */
void copy_release(struct copy *copy, const struct copy_host *host,
                  const struct transaction_name *name);
/* The same for whichever transaction has the hold, if any. */
void copy_release_hold(struct copy *copy, const struct copy_host *host);

/* In a slot that is COPY_HELD, or readable at a replica: true if the key may be read, by a command
 * or under a share. The read must change nothing, not even a key that has expired. */
bool copy_may_read(struct copy *copy, const struct copy_host *host, struct bytes key) TORC_MUST_USE;
/* The same for all keys at once, at the primary. */
bool copy_may_read_all(struct copy *copy) TORC_MUST_USE;

typedef void transaction_visitor(void *context, const struct transaction_name *name);
/* Visits the transactions that the slot waits for or keeps a place for, and cannot end by itself.
 */
void copy_each_awaited(const struct copy *copy, transaction_visitor *visit, void *context);

#endif
