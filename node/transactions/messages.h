/*
 * What the node that coordinates a transaction over several slots asks of the nodes that lead them,
 * as commands between nodes. docs/internals/protocol.md, "Transactions over slots", is normative.
 */
#ifndef TORC_NODE_TRANSACTIONS_MESSAGES_H
#define TORC_NODE_TRANSACTIONS_MESSAGES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "replication/copy_transaction.h"

#include <stdbool.h>
#include <stdint.h>

/* The argument with which each of them begins. */
struct transaction_head {
    struct transaction_name name;
    struct transaction_age age;
    uint16_t slot; /* that is asked */
    uint64_t hold; /* see copy_hold; 0 = take the slot first */
    /* Wall clock. Both are 0 without FEATURE_ONE_CLOCK, where each step takes its node's clock. */
    uint64_t clock_us;   /* at which the commands are executed */
    uint64_t latest_us;  /* of that, and of the clocks of the slots that it has taken so far */
    enum lock_mode mode; /* LOCK_EXCLUSIVE without FEATURE_LOCK_QUEUES */
    bool recalls;        /* the slot's replicas must stop answering reads before it gets the hold */
    bool may_free;       /* in prepare: no replica answers reads in any slot that it holds */
};

/* The reply of torc.txn.find for TRANSACTION_RUNNING, if it makes progress. FEATURE_LOCK_QUEUES. */
#define TRANSACTION_ADVANCING 4

/* What a step replies about time, if its head has a clock. */
struct step_times {
    uint64_t slot_us;       /* the slot's clock when the step took it; 0: it had it before */
    uint64_t same_until_us; /* see transaction_clock */
};

/* As `slot_us` of a hold: the slot's replicas answer reads, at times that nobody knows. */
#define SLOT_READ_ELSEWHERE UINT64_MAX

/* Why torc.txn.run has executed nothing. */
enum step_refusal {
    STEP_LOST = 0, /* the hold */
    STEP_WAITS = HOLD_WAITS,
    STEP_ELSEWHERE = HOLD_ELSEWHERE,
    STEP_WAITS_LONG, /* for a long command, or for transactions that make progress */
    STEP_IS_LONG,    /* the hold is given up: begin again as a long transaction */
    STEP_NEEDS_HOLD, /* a share is not enough: begin again with holds */
};

void transaction_head_encode(struct buf *out, const struct transaction_head *head);
/* 0 or TORC_ECORRUPT. */
int transaction_head_decode(struct bytes encoded, struct transaction_head *out) TORC_MUST_USE;

/* Appends them as a bulk string. */
void step_times_append(struct buf *reply, const struct step_times *times);
/* Takes them from the end of a reply. 0 or TORC_ECORRUPT. */
int step_times_take(struct buf *reply, struct step_times *out) TORC_MUST_USE;

#endif
