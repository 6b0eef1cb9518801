/*
 * MSETEX and MSETNX of keys in several slots, as part of a transaction. With a condition, a first
 * round asks which keys exist. Then each key gets a SET, all with the same absolute expiry time.
 * Used by combine.c.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_MSETEX_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_MSETEX_H

#include "node/commands/call.h"
#include "node/transactions/plan/transaction_plan.h"

bool combine_msetex_handles(const struct command *command);
/* Adds the steps of the given round (counted from 1). When the command is complete, adds no steps
 * and writes the reply. `call` supplies the command, the time, the worker and the reply writer. 0
 * or TORC_ENOMEM. */
int combine_msetex_next(struct call *call, unsigned round, struct plan *plan) TORC_MUST_USE;

#endif
