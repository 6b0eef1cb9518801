/*
 * One question of a transaction to the node that leads a slot, which may be this one. One thread:
 * the worker that asks.
 */
#ifndef TORC_NODE_TRANSACTIONS_ERRAND_H
#define TORC_NODE_TRANSACTIONS_ERRAND_H

#include "base/buf.h"
#include "node/transactions/messages.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct worker;

struct errand {
    /* The reply has come, and rests on nothing any more. Size 0: none will come. The errand is
     * freed afterwards. */
    void (*done)(struct errand *errand, struct bytes reply);
    void *owner, *context;      /* for `done` */
    struct transaction_age age; /* of its transaction: the same in each attempt */
    uint16_t slot;              /* that was asked */
    uint16_t database;          /* of the commands that are sent */
    struct buf request;         /* optional: from errand_encode, for errand_send; owned */
    struct buf *reply;          /* in `done`: has the reply, and may be taken */
    /* for errand.c alone */
    struct worker *worker;
    struct errand **list; /* in which it is; NULL = none */
    struct errand *next, *previous;
};

/* Puts it into the list (NULL: none), in which it stays until it is done. NULL without memory. */
struct errand *errand_create(struct worker *worker, struct errand **list,
                             void (*done)(struct errand *errand, struct bytes reply));
/* The peer that leads the slot by the view; PEER_NONE: nobody, or with *here this node. */
uint16_t errand_leader(const struct worker *worker, uint16_t slot, bool *here);
/* Sends `name`, the head and more arguments. `done` may be called before it returns. */
void errand_send(struct errand *errand, const char *name, const struct transaction_head *head,
                 const struct bytes *more, size_t more_count, int protocol);
/* Any thread. Writes the request in advance, which takes long if it is large. */
void errand_encode(struct buf *out, const char *name, const struct transaction_head *head,
                   const struct bytes *more, size_t more_count);
/* Asks nobody: it is done when what the answer waits for has come; size 0: it never will. */
void errand_await(struct errand *errand, const struct answer *answer);
/* Nobody wants the replies to the errands in the list any more. */
void errands_abandon(struct errand **list);

/* Tells a slot that the transaction counts, or not, and does not wait for the reply. */
void errand_settle(struct worker *worker, const struct transaction_head *head, bool counts);

#endif
