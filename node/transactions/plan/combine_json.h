/*
 * JSON.MGET and JSON.MSET of keys in several slots, as part of a transaction. Each slot gets one
 * command with its own keys. JSON.MSET changes all keys or none, so a first round asks each slot
 * whether its part would succeed. Used by combine.c.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_JSON_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_JSON_H

#include "node/commands/call.h"
#include "node/transactions/plan/transaction_plan.h"

/* As combine_next, for the given round (counted from 1). `call` supplies the command, the worker
 * and the reply writer. */
enum plan_state combine_json_next(const struct call *call, unsigned round,
                                  struct plan *plan) TORC_MUST_USE;

#endif
