/*
 * XREAD and XREADGROUP of streams in several slots, as part of a transaction: each stream is read
 * by a command of its own. XREADGROUP first validates every stream without reading it, so that one
 * bad key fails the command before any entry is delivered. Used by combine.c.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_COMBINE_STREAMS_H
#define TORC_NODE_TRANSACTIONS_PLAN_COMBINE_STREAMS_H

#include "node/transactions/plan/transaction_plan.h"

/* All pointers are borrowed. */
struct streams_request {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    int protocol;
};

/* Like combine_next. Rounds are counted from 1. */
enum plan_state combine_streams_next(const struct streams_request *request, unsigned round,
                                     struct plan *plan, struct buf *reply) TORC_MUST_USE;

#endif
