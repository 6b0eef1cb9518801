/*
 * What a copy of a slot keeps about transactions over several slots. Every member of the slot has
 * the same. Pure; the slot's lock.
 *
 *      prepared   effects that are not applied until the transaction is decided. While a slot has
 *                 them it takes no write, so there are never two
 *      decided    in the *home slot*: a transaction that counts. Each prepared slot must still hear
 *                 of it; then it is forgotten
 */
#ifndef TORC_REPLICATION_TRANSACTIONS_H
#define TORC_REPLICATION_TRANSACTIONS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Names one attempt: a transaction that begins again has a new name. */
struct transaction_name {
    uint64_t run;    /* of the node that began it: one run of one node */
    uint64_t number; /* that node counts its attempts; 1 is the first */
    uint16_t home;   /* the slot in which it is decided */
};
#define TRANSACTION_NAME_SIZE 18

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
    struct bytes slots; /* u16 each: those that were prepared */
};

/* Both are encoded the same way for the stream, for refills, and in memory. */
void prepared_encode(struct buf *out, const struct prepared_effects *prepared);
/* All of that but the effects, which come last. */
void prepared_encode_head(struct buf *out, const struct prepared_effects *prepared);
int prepared_decode(struct bytes input, struct prepared_effects *out) TORC_MUST_USE;
void decided_encode(struct buf *out, const struct decided *decided);
/* Reads one from the front of `input`, and moves `input` past it. */
int decided_decode(struct bytes *input, struct decided *out) TORC_MUST_USE;

struct transactions;

/* `transactions` may be NULL in all of these: there are none. */
void transactions_destroy(struct transactions *transactions);
/* True if there is nothing in it. */
bool transactions_empty(const struct transactions *transactions);
bool transactions_has_prepared(const struct transactions *transactions);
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
