/*
 * Sends pub/sub messages from one worker to other nodes: exactly once and in order, even if a
 * connection breaks. Messages that are added while a batch is in flight form the next batch.
 *
 *      outbox of a node:  [ batch under way ] [ batch that is being filled ]
 *
 * Each batch has a number. It is resent until it is answered, and the receiver ignores duplicates
 * (inbox.c). When a view says that a node is down, its outbox is dropped: the node's clients have
 * been disconnected by then. One thread: the worker.
 */
#ifndef TORC_NODE_PUBSUB_OUTBOX_H
#define TORC_NODE_PUBSUB_OUTBOX_H

#include "node/pubsub/delivery.h"
#include "ring/interest/interest.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

/* In torc.messages, a keyspace event has this KIND instead of LISTEN_CHANNEL. */
#define OUTBOX_KIND_EVENT "3"

/* A publisher that waits until its messages have arrived. */
struct publishing {
    void (*done)(struct publishing *publishing); /* when `missing` has become 0 */
    size_t count;                                /* receivers counted so far */
    size_t missing; /* outstanding answers: one for each message and node */
};

/* What another node listened to before it announced a change. Constant once it is in a list. */
struct former_interest {
    struct former_interest *next;
    uint16_t peer;
    struct heard heard;
};

/* NULL if the list has nothing of that peer. */
const struct former_interest *former_interest_find(const struct former_interest *list, size_t peer);

/* Sends the message to every other node that may have a listener, and counts these as missing.
 * `publishing`: NULL = nobody waits. Unless `former` is NULL, a node in that list must have
 * listened then too. Other threads may add to the list. */
void outbox_send(struct worker *worker, const struct message *message,
                 struct publishing *publishing, const _Atomic(struct former_interest *) *former);
/* The number of nodes that outbox_send would send the message to. */
size_t outbox_reaches(const struct worker *worker, const struct message *message);
/* Before the loop sleeps: sends what was added. */
void outboxes_step(struct worker *worker, uint64_t now_ms);
/* True if something waits for a node, and the loop should tick often. */
bool outboxes_wait(const struct worker *worker);
void outboxes_destroy(struct worker *worker);

#endif
