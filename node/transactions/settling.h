/*
 * Ends what was decided, or was left behind. A worker sends the commit to the slots that have
 * prepared a transaction; when all have applied it, the home slot forgets it. If the node dies
 * before that, its successor does the same, and slots that hear nothing ask the home slot.
 */
#ifndef TORC_NODE_TRANSACTIONS_SETTLING_H
#define TORC_NODE_TRANSACTIONS_SETTLING_H

#include "base/bytes.h"
#include "node/transactions/messages.h"

#include <stdint.h>

struct answer;
struct settling;
struct worker;

struct settling *settling_create(struct worker *worker); /* NULL without memory */
void settling_destroy(struct settling *settling);
/* The transaction is decided here. Sends the commit to the slots (u16 each), once what `decision`
 * waits for has come: only then is the decision safe. `head` has its name and its latest clock. */
void settling_commit(struct worker *worker, const struct transaction_head *head, struct bytes slots,
                     const struct answer *decision);
/* Regularly: looks at the slots of this worker for what was left behind. */
void settling_tick(struct settling *settling, uint64_t now_ms);

#endif
