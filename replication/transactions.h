/*
 * The two-phase commit records in a copy of a slot. They are replicated, so every member has the
 * same records. Pure; the caller holds the slot's lock.
 *
 *      prepared   effects that stay unapplied until the transaction is decided. The slot takes no
 *                 write meanwhile, so there is at most one such record
 *      decided    in the *home slot*: a transaction that has committed. The record is dropped when
 *                 every prepared slot has received the commit
 */
#ifndef TORC_REPLICATION_TRANSACTIONS_H
#define TORC_REPLICATION_TRANSACTIONS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Identifies one attempt: a transaction that restarts gets a new name. */
struct transaction_name {
    uint64_t run;    /* identifies the coordinator's node and process run */
    uint64_t number; /* that node counts its attempts; 1 is the first */
    uint16_t home;   /* the slot in which it is decided */
};

void transaction_name_encode(struct buf *out, const struct transaction_name *name);
/* Reads a name from the front of `input`, and moves `input` past it. 0 or TORC_ECORRUPT (cut short,
 * number 0, no such slot). */
int transaction_name_decode(struct bytes *input, struct transaction_name *out) TORC_MUST_USE;
static inline bool transaction_name_equal(const struct transaction_name *a,
                                          const struct transaction_name *b)
{
    return a->run == b->run && a->number == b->number && a->home == b->home;
}

/* Effects with the keys that they may change. */
struct prepared_effects {
    struct transaction_name name;
    size_t key_count;
    struct bytes keys; /* bytes32 each */
    struct bytes effects;
};

struct decided {
    struct transaction_name name;
    struct bytes slots; /* the slots that have prepared, u16 each */
};

/* Both kinds of record have the same encoding in the stream, in refills and in memory. */
void prepared_encode(struct buf *out, const struct prepared_effects *prepared);
/* Encodes everything except the effects, which come last. */
void prepared_encode_head(struct buf *out, const struct prepared_effects *prepared);
int prepared_decode(struct bytes input, struct prepared_effects *out) TORC_MUST_USE;
void decided_encode(struct buf *out, const struct decided *decided);
/* Reads one record from the front of `input`, and moves `input` past it. */
int decided_decode(struct bytes *input, struct decided *out) TORC_MUST_USE;

struct transactions;

/* In the functions below, `transactions` may be NULL, which means no records. */
void transactions_destroy(struct transactions *transactions);
/* True if there are no records. */
bool transactions_empty(const struct transactions *transactions);
bool transactions_has_prepared(const struct transactions *transactions);
/* The bytes that the prepared effects take, with their bookkeeping; 0 = there are none. */
size_t transactions_prepared_memory(const struct transactions *transactions);
/* The name of the transaction that has prepared. False: there is none. */
bool transactions_prepared_name(const struct transactions *transactions,
                                struct transaction_name *out);
/* False only if no prepared effect changes the key. */
bool transactions_may_change(struct transactions *transactions, struct bytes key);
/* The prepared effects, borrowed. False: there are none. */
bool transactions_prepared(const struct transactions *transactions, struct prepared_effects *out);
/* The transaction of that name, if it is decided. `slots` is borrowed. */
bool transactions_decided(const struct transactions *transactions,
                          const struct transaction_name *name, struct decided *out);
typedef void transactions_visitor(void *context, const struct decided *decided);
void transactions_each_decided(const struct transactions *transactions, transactions_visitor *visit,
                               void *context);

/* These create *transactions if it is NULL. Without memory they stop the process: the copies would
 * differ. The prepared effects are consumed (base/consume.h). */
void transactions_prepare(struct transactions **transactions,
                          const struct prepared_effects *prepared);
void transactions_decide(struct transactions **transactions, const struct decided *decided);
/* These destroy *transactions if nothing is left. */
void transactions_unprepare(struct transactions **transactions);
void transactions_forget(struct transactions **transactions, const struct transaction_name *name);

#endif
