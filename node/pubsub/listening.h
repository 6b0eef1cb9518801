/*
 * Tells the other nodes which channels this node's clients subscribe to, and learns the same of
 * them. If some node does not know of a new subscription yet, the client's reply waits until every
 * node knows or is down. The rules are in ring/interest/interest_exchange.h. Worker 0 does the
 * sending; any thread may call listening_begin and listening_end.
 */
#ifndef TORC_NODE_PUBSUB_LISTENING_H
#define TORC_NODE_PUBSUB_LISTENING_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/pubsub/delivery.h"
#include "ring/interest/interest.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

/* A client that waits until all nodes know of its subscription. */
struct subscribing {
    /* Posted to the worker when the wait ends: see delivery.h; must be first. */
    struct pubsub_mail base;
    struct worker *worker;
    uint64_t version;     /* of what this node listens to */
    uint64_t deadline_ms; /* monotonic; a node without a lease gives up at this time */
    bool failed;          /* the deadline has passed */
    struct subscribing *next;
};

/* A client is about to subscribe to these names. True: all nodes know of them already, or the
 * cluster passes no messages yet. False: `subscribing` is posted to its worker when they know. */
bool listening_begin(struct node *node, enum listen_kind kind, const struct bytes *names,
                     size_t count, struct subscribing *subscribing) TORC_MUST_USE;
/* A client has unsubscribed from this name. */
void listening_end(struct node *node, enum listen_kind kind, struct bytes name);

/* ---- worker 0 ---- */

/* Sends each node the changes that it lacks. */
void listening_step(struct worker *worker, uint64_t now_ms);
void listening_follow_view(struct worker *worker);
void listening_tick(struct worker *worker, uint64_t now_ms);

#endif
