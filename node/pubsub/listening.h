/*
 * Broadcasts what the clients of this one listen to, and hears the same of them. A
 * client whose subscription is new to some node waits for its reply until all of them know of it,
 * or are down. The rules are in ring/interest_exchange.h. Worker 0 sends; any thread may call the
 * first functions.
 */
#ifndef TORC_NODE_PUBSUB_LISTENING_H
#define TORC_NODE_PUBSUB_LISTENING_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/pubsub/delivery.h"
#include "ring/interest.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

/* Somebody waits until all nodes know of a subscription. */
struct subscribing {
    struct pubsub_mail base; /* posted to the worker once they do: see delivery.h; must be first */
    struct worker *worker;
    uint64_t version;     /* of what this node listens to */
    uint64_t deadline_ms; /* monotonic; not waited for beyond it without a lease */
    bool failed;          /* that time is over */
    struct subscribing *next;
};

/* A client is about to listen to these. True: all nodes know already, or pass no messages yet.
 * False: `subscribing` is posted to its worker when they do. */
bool listening_begin(struct node *node, enum listen_kind kind, const struct bytes *names,
                     size_t count, struct subscribing *subscribing) TORC_MUST_USE;
/* It listens no more. */
void listening_end(struct node *node, enum listen_kind kind, struct bytes name);

/* ---- worker 0 ---- */

/* Sends each node the changes that it lacks. */
void listening_step(struct worker *worker, uint64_t now_ms);
void listening_follow_view(struct worker *worker);
void listening_tick(struct worker *worker, uint64_t now_ms);

#endif
