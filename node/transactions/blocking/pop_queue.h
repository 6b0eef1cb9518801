/*
 * A blocking command such as XREADGROUP over several slots begins with a transaction. Thousands of
 * clients may send that command for the same keys at once. Their transactions run one after the
 * other, and the worker retries all held requests after each, which would take quadratic time. So a
 * worker starts only a few such transactions for each home slot, and queues the others here, where
 * they cost nothing. One thread: the worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_POP_QUEUE_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_POP_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* A command's place in the queue. Zeroed = it has none. */
struct queued_pop {
    enum {
        POP_NONE,
        POP_QUEUED,
        POP_DUE, /* admitted, but not yet returned by pop_queue_next */
        POP_RUNS,
    } state;
    uint16_t slot;
    struct queued_pop *next, *previous;
};

/* True if the transaction may start now. Otherwise pop_queue_next returns `pop` later. */
bool pop_queue_enter(struct worker *worker, struct queued_pop *pop, uint16_t slot);
/* Call it when the transaction has ended, or is no longer wanted. Does nothing for POP_NONE. */
void pop_queue_leave(struct worker *worker, struct queued_pop *pop);
/* Admits all transactions that are queued for the slot. Call it when the slot is unavailable, or
 * they would wait for their timeouts one after the other. */
void pop_queue_admit_all(struct worker *worker, uint16_t slot);
/* Returns a queued transaction that may start now; NULL if there is none. */
struct queued_pop *pop_queue_next(struct worker *worker);
/* Call it when the worker ends, after all its requests. */
void pop_queues_destroy(struct worker *worker);

#endif
