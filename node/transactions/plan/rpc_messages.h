/*
 * The encoding of the torc.txn.* commands, which the coordinator of a transaction sends to the
 * primaries of its slots. docs/internals/protocol.md, "Transactions over slots", is normative.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_RPC_MESSAGES_H
#define TORC_NODE_TRANSACTIONS_PLAN_RPC_MESSAGES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "replication/copy_transaction.h"

#include <stdbool.h>
#include <stdint.h>

/* The first argument of every torc.txn.* command. */
struct transaction_head {
    struct transaction_name name;
    struct transaction_age age;
    uint16_t slot; /* to which the request is addressed */
    uint64_t hold; /* the number of the lock (see copy_hold); 0 = lock the slot first */
    /* Wall clock. A head in which both are 0, such as that of torc.txn.find, ends before them. */
    uint64_t clock_us;  /* at which the commands are executed */
    uint64_t latest_us; /* the maximum of clock_us and the clocks of the slots locked so far */
    enum lock_mode mode;
    bool recalls;   /* the slot's replicas must stop serving reads before the lock is granted */
    bool may_free;  /* for prepare: no replica serves reads in any slot of the transaction */
    bool is_last;   /* for a step: no other follows at this clock */
    bool is_merged; /* for a step: it may be refused, see hidden_values.h */
    /* See struct request. It is not encoded, since the frame of any request carries it. */
    uint64_t writer;
};

/* torc.txn.find replies this instead of TRANSACTION_RUNNING if the transaction is making progress.
 */
#define TRANSACTION_ADVANCING 4

/* The times that a step appends to its reply. */
struct step_times {
    uint64_t slot_us; /* the slot's clock when the step locked it; 0 = it was locked already */
    uint64_t same_until_us;   /* see transaction_clock */
    uint64_t shortest_ttl_ms; /* likewise */
};

/* A value of `slot_us`: the slot's replicas serve reads, so the time of its last use is unknown. */
#define SLOT_READ_ELSEWHERE UINT64_MAX

/* Why torc.txn.run has executed nothing. */
enum step_refusal {
    STEP_LOST = 0, /* the lock was lost */
    STEP_WAITS = HOLD_WAITS,
    STEP_ELSEWHERE = HOLD_ELSEWHERE,
    STEP_WAITS_LONG, /* behind a long command, or behind transactions that make progress */
    STEP_IS_LONG,    /* the lock was released: restart as a long transaction */
    STEP_NEEDS_HOLD, /* a shared lock is not enough: restart with exclusive locks */
    STEP_PAUSED, /* CLIENT PAUSE holds writes at its node: release all locks, and try again later */
};

/* The most slots that one request of a transaction names. */
#define REQUEST_SLOTS_MAX 32

/* What the slots of a torc.txn.steps do once all of them have executed their steps. */
enum step_votes {
    VOTES_LATER, /* nothing */
    VOTES_NOW,   /* they vote as for torc.txn.prepare: all other slots are locked */
    VOTES_EARLY, /* they vote as for torc.txn.prepare.early: other slots still execute */
};

/* The second argument of torc.txn.steps: which of the further arguments belong to which slot. */
struct step_table {
    enum step_votes votes;
    size_t count;
    struct step_entry {
        uint16_t slot;
        uint32_t argc;
        uint64_t hold; /* as in the head */
    } entries[REQUEST_SLOTS_MAX];
};

/* The last element of the reply to torc.txn.steps has one of these for each step. */
struct step_result {
    uint32_t reply_size;
    enum transaction_vote vote; /* VOTE_NO if no vote was asked for */
};

void step_table_encode(struct buf *out, const struct step_table *table);
/* `argc`: how many arguments the steps must have together. 0 or TORC_ECORRUPT. */
int step_table_decode(struct bytes encoded, size_t argc, struct step_table *out) TORC_MUST_USE;
/* Appends the results as a bulk string. */
void step_results_append(struct buf *reply, const struct step_result *results, size_t count);
/* Reads the reply to a torc.txn.steps with `count` steps, and leaves only the steps' replies in
 * *reply. 0 or TORC_ECORRUPT. */
int step_results_take(struct bytes *reply, struct step_result *out, size_t count) TORC_MUST_USE;

void transaction_head_encode(struct buf *out, const struct transaction_head *head);
/* 0 or TORC_ECORRUPT. */
int transaction_head_decode(struct bytes encoded, struct transaction_head *out) TORC_MUST_USE;

/* Appends the times as a bulk string. */
void step_times_append(struct buf *reply, const struct step_times *times);
/* Removes the times from the end of a reply. 0 or TORC_ECORRUPT. */
int step_times_take(struct buf *reply, struct step_times *out) TORC_MUST_USE;

#endif
