/*
 * Messages on their way from one worker to other nodes: once each, and in order, also when a
 * connection breaks. Those that come while others are under way leave together.
 *
 *      outbox of a node:  [ batch under way ] [ batch that is being filled ]
 *
 * Each batch has a number. It is sent again until it is answered, and the receiver knows it again
 * (inbox.c). When a view says that the node is down, what is left for it is dropped: its clients
 * have been disconnected by then. One thread: the worker.
 */
#ifndef TORC_NODE_PUBSUB_OUTBOX_H
#define TORC_NODE_PUBSUB_OUTBOX_H

#include "node/pubsub/delivery.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

/* Somebody who waits until messages have arrived. */
struct publishing {
    void (*done)(struct publishing *publishing); /* when `missing` has become 0 */
    size_t count;                                /* receivers that are known */
    size_t missing;                              /* answers of nodes, one for each message */
};

/* Sends the message to every other node that may have a listener, and counts these as missing.
 * `publishing`: NULL = nobody waits. */
void outbox_send(struct worker *worker, const struct message *message,
                 struct publishing *publishing);
/* How many nodes it would go to. */
size_t outbox_reaches(const struct worker *worker, const struct message *message);
/* Before the loop sleeps: sends what was added. */
void outboxes_step(struct worker *worker, uint64_t now_ms);
/* True if something waits for a node, and the loop should tick often. */
bool outboxes_wait(const struct worker *worker);
void outboxes_destroy(struct worker *worker);

#endif
