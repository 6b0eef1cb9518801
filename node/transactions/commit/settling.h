/*
 * The second phase of two-phase commit, and recovery from a failed coordinator. A worker sends the
 * commit to the slots that have prepared a transaction. When all of them have applied it, the home
 * slot forgets the decision. If the coordinator's node dies first, the home slot's next primary
 * sends the commit again. A slot that hears nothing asks the home slot for the outcome.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_SETTLING_H
#define TORC_NODE_TRANSACTIONS_COMMIT_SETTLING_H

#include "base/bytes.h"
#include "node/transactions/plan/rpc_messages.h"

#include <stdint.h>

struct answer;
struct settling;
struct worker;

struct settling *settling_create(struct worker *worker); /* NULL without memory */
void settling_destroy(struct settling *settling);
/* Sends the commit to `slots` (u16 each) once `decision` has its acknowledgements and the lease:
 * only then does the decision survive a failover. `head` supplies the transaction's name, its
 * latest clock and its writer. */
void settling_commit(struct worker *worker, const struct transaction_head *head, struct bytes slots,
                     const struct answer *decision);
/* Call it regularly: searches this worker's slots for transactions that are stuck. */
void settling_tick(struct settling *settling, uint64_t now_ms);

#endif
