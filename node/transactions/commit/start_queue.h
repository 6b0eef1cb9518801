/*
 * Delays the start of a writing transaction while one of its slots is known to be in use. Otherwise
 * it would lock its other slots and then wait, so that further transactions wait behind it. It
 * would also grow old, and then restart the younger ones that are under way. Here it holds nothing,
 * and transactions on free slots pass it.
 *
 * A worker knows the slots that its own transactions name, and the locks at its node. This is only
 * scheduling: the locks alone make a transaction atomic. One thread: the worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_START_QUEUE_H
#define TORC_NODE_TRANSACTIONS_COMMIT_START_QUEUE_H

#include "base/limits.h"
#include "node/core/slot.h"

#define START_KEYS_MAX 8 /* later keys are ignored: so many slots are seldom free at once */

struct coordinator;

/* The worker's transactions that name a slot. */
struct slot_users {
    uint16_t count;   /* if it overflows, transactions are only scheduled less well */
    uint16_t started; /* those of them that have left the queue */
    uint16_t home;    /* of all of them; SLOT_COUNT if they have had different home slots */
};

/* One for each worker. Zeroed = empty. */
struct start_queue {
    struct coordinator *first;        /* the oldest first */
    struct coordinator *last_waiting; /* the last that start_queue_take has left; NULL = none */
    uint64_t length;
    uint64_t starts;     /* how many transactions have left the queue */
    uint64_t started_ms; /* when the last of them did; monotonic clock */
    struct slot_users users[SLOT_COUNT];
};

/* One for each coordinator. Zeroed = it names no slot. */
struct start_ticket {
    uint16_t slots[START_KEYS_MAX];
    size_t slot_count;
    bool is_contended;              /* it has met a lock, or a transaction with another home slot */
    struct awaited_release awaited; /* of the lock that it has met last */
    unsigned lock_waits;
    uint64_t added_ms;
    uint64_t starts_max; /* when the queue's `starts` reach this, it starts in any case */
};

/* Adds a transaction that has its plan, and is in no list. Between two calls of start_queue_take,
 * add the newest first. */
void start_queue_add(struct start_queue *queue, struct coordinator *self, uint64_t now_ms);
/* Moves the transactions that are to start now to the end of the list `active`, and returns the
 * first of them, or NULL. If `now_ms` is UINT64_MAX, it moves all. */
struct coordinator *start_queue_take(struct start_queue *queue, uint64_t now_ms,
                                     struct coordinator **active);
/* When to call start_queue_take at the latest; UINT64_MAX if the queue is empty. */
uint64_t start_queue_due_ms(const struct start_queue *queue);
/* Call it when any transaction has ended. */
void start_queue_end(struct start_queue *queue, const struct coordinator *self);

#endif
