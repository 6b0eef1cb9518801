/*
 * Pub/sub across the whole cluster. A client may subscribe at any node, and publish at any node.
 *
 *      PUBLISH ─► worker ─┬─► its own clients              (delivery.c)
 *                         ├─► other workers, by mailbox
 *                         └─► other nodes with a listener  (outbox.c) ─► inbox.c, their workers
 *
 * Every node knows which channels the other nodes' clients subscribe to
 * (ring/interest/interest_exchange.h). Worker 0 announces this node's subscriptions (listening.c).
 * SUBSCRIBE is answered once all nodes know of the subscription.
 */
#ifndef TORC_NODE_PUBSUB_PUBSUB_H
#define TORC_NODE_PUBSUB_PUBSUB_H

#include "node/core/worker.h"
#include "node/os/mailbox.h"
#include "node/os/spinlock.h"
#include "node/pubsub/channels.h"
#include "ring/interest/interest_exchange.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct broadcast;
struct event_batch;
struct received;
struct subscribing;

#define CHANNEL_TOO_LONG "ERR the name of a channel may have %u bytes"

struct pubsub {
    struct channels *channels;
    struct interest_receiver *receiver; /* receiver_lock, except where any thread may call */
    struct spinlock receiver_lock;
    struct interest_sender *sender; /* sender_lock */
    /* Under sender_lock: subscriptions that some node has not confirmed yet. */
    struct subscribing *waiting;
    struct spinlock sender_lock;
    _Atomic bool is_due;                  /* worker 0 has something to tell other nodes */
    struct broadcast *interest_broadcast; /* worker 0; NULL until needed */
    uint64_t sweep_at_ms;                 /* worker 0; monotonic */
    _Atomic(struct received *) received[INTEREST_PEERS_MAX]; /* by peer: see inbox.c */
    struct pubsub_worker *workers;
    /* Subscriptions are numbered from 1. A message that has to wait remembers the last number, so
     * that it reaches nobody who subscribes meanwhile. */
    _Atomic uint64_t last_subscription;

    struct spinlock events_lock;
    struct event_batch *events; /* events_lock; waiting keyspace events, oldest first */
    _Atomic bool has_events;    /* written under events_lock */
};

/* Of one worker. */
struct pubsub_worker {
    struct mailbox mail;        /* for its clients: see delivery.h */
    struct broadcast *outboxes; /* to other nodes; NULL until needed */
    struct audience audience;   /* of the message that is being delivered */
    struct buf texts[2];        /* that message, encoded as RESP2 and RESP3 */
    struct buf withheld;        /* messages for its clients that wait for the lease */
    uint64_t epoch;             /* of the last view that it has followed */
    uint64_t term;              /* the node's term in which this worker's clients subscribed */
};

int pubsub_create(struct node *node) TORC_MUST_USE; /* 0 or TORC_ENOMEM */
void pubsub_destroy(struct node *node);             /* after the workers */
/* Any thread. Drops the subscriptions and batches of a peer that was forgotten. */
void pubsub_forget_peer(struct pubsub *pubsub, uint16_t peer);

/* The worker's own part. */
static inline struct pubsub_worker *pubsub_worker_of(const struct worker *worker)
{
    return &worker->node->pubsub->workers[worker->index];
}

/* ---- called by the loop of each worker ---- */

/* Before the worker sleeps: delivers what other workers have posted, and sends to other nodes. */
void pubsub_step(struct worker *worker);
/* True if pubsub_step must run before the loop sleeps. */
bool pubsub_has_work(const struct worker *worker);
/* After a newer view came. */
void pubsub_follow_view(struct worker *worker);
void pubsub_tick(struct worker *worker, uint64_t now_ms);
/* True if something waits for other nodes, and the loop should tick often. */
bool pubsub_waits(const struct worker *worker);
/* When the worker ends; its clients are gone. */
void pubsub_end_worker(struct worker *worker);

#endif
