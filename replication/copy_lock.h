/*
 * The reader-writer lock that transactions over several slots take on a slot, at its primary. The
 * caller holds the slot's mutex. copy_transaction.h says how a transaction ends.
 *
 *      a hold     the exclusive lock, of the one transaction that may write here
 *      shares     shared locks, of transactions that only read
 *      the queue  transactions that wait for either, the oldest first
 *
 * While a slot is locked or has prepared effects, its stage is COPY_HELD: other writes wait, and no
 * key expires or is evicted. Reads go on, and are ordered before the transaction. Only reads of
 * *unfinished* keys, which the transaction has written, must wait.
 *
 * Deadlock is avoided by wound-wait (Rosenkrantz, Stearns and Lewis 1978). A younger transaction
 * waits for an older one. An older transaction takes the lock from a younger one, which restarts
 * and keeps its age. The older one waits only if the younger one is about to commit.
 *
 * Transactions with different home slots that want the same slots would conflict again and again.
 * So when a transaction commits, those that wait in its home slot inherit its age, and run right
 * after it as a group. They do not pass the age on again, so other home slots get their turn.
 */
#ifndef TORC_REPLICATION_COPY_LOCK_H
#define TORC_REPLICATION_COPY_LOCK_H

#include "replication/copy.h"
#include "replication/transactions.h"

/* A transaction's priority, which it keeps across restarts. The lower count is the older. */
struct transaction_age {
    uint64_t count; /* a Lamport clock: every node counts above the counts that it hears */
    uint64_t run;   /* of the node that issued the count; breaks ties */
};

enum lock_mode {
    LOCK_EXCLUSIVE,
    LOCK_SHARED,
    /* Like LOCK_SHARED, but also granted beside a hold whose transaction is still executing. The
     * share is lost as soon as that transaction writes or votes here. */
    LOCK_SHARED_BESIDE,
};

struct lock_request {
    struct transaction_name name;
    struct transaction_age age;
    enum lock_mode mode;
    bool follows;   /* has inherited its age from the previous transaction in its home slot */
    bool is_queued; /* this is a retry: it is refused if its place in the queue is gone */
    bool has_voted; /* its other slots have voted, so waiting for a transaction could deadlock */
    bool gives_way; /* let ordinary commands that wait for the slot go first */
    bool awaits_readers; /* wait, because replicas still serve reads: see copy_reads.h */
};

enum hold_result {
    HOLD_GRANTED,
    HOLD_WAITS,     /* ask again */
    HOLD_ELSEWHERE, /* this node does not lead the slot now */
    HOLD_REFUSED,   /* the transaction would have to wait, and must not */
};
struct lock_grant {
    /* Identifies the hold or share in all later calls. A lock that was lost and taken again has a
     * new number. */
    uint64_t number;
    bool wounds_at_home; /* the lock was taken from a transaction whose home slot this is */
};
/* Locks the slot for the transaction. On HOLD_GRANTED the request's `age` and `follows` may have
 * changed. */
enum hold_result copy_hold(struct copy *copy, const struct copy_host *host,
                           struct lock_request *request, struct lock_grant *out) TORC_MUST_USE;
/* True if the transaction still has its hold or share, and may execute commands here. */
bool copy_is_held(const struct copy *copy, const struct transaction_name *name, uint64_t hold);
/* The number of the transaction's hold or share; 0 if it has neither. */
uint64_t copy_lock_number(const struct copy *copy, const struct transaction_name *name);
/* True if a transaction has the hold, or prepared effects. */
static inline bool copy_has_writer(const struct copy *copy)
{
    return copy->hold != NULL || transactions_has_prepared(copy->transactions);
}
/* True if the transaction has a place in the queue. */
bool copy_is_queued(const struct copy *copy, const struct transaction_name *name);
/* True if any transaction waits in the queue. */
bool copy_has_queue(const struct copy *copy);

/* Releases the transaction's hold, share or place in the queue, and undoes its changes, unless it
 * has voted. A slot may do this at any time. It must do so if nobody serves the home slot: refills
 * of this slot wait for the hold, and the home slot's next primary may need such a refill first. */
void copy_release(struct copy *copy, const struct copy_host *host,
                  const struct transaction_name *name);
/* Calls copy_release for the transaction that has the hold, if any. */
void copy_release_hold(struct copy *copy, const struct copy_host *host);

/* True if the key may be read, by an ordinary command or under a share. For a slot that is
 * COPY_HELD, or readable at a replica. The read must change nothing, not even delete an expired
 * key. */
bool copy_may_read(struct copy *copy, struct bytes key) TORC_MUST_USE;
/* Like copy_may_read for all keys at once. Only at the primary. */
bool copy_may_read_all(struct copy *copy) TORC_MUST_USE;

typedef void transaction_visitor(void *context, const struct transaction_name *name);
/* Visits the transactions that have a lock, prepared effects or a place in the queue here. Only
 * their coordinators can end them. */
void copy_each_awaited(const struct copy *copy, transaction_visitor *visit, void *context);

#endif
