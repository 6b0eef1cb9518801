/*
 * Sends requests to all other nodes. `struct broadcast` is for modules that do so repeatedly:
 * subscriptions, messages, MONITOR, tracking. A client's command on all nodes
 * (requests/fanout/gather.h) uses only `struct recipients`, which iterates over the nodes.
 *
 *      joins ──► idle ── write ──► in flight ── reply, error or timeout ──► take_reply ──► idle
 *
 * Each recipient has at most one request in flight, so its requests arrive in order. The owner
 * decides what a recipient still lacks; after a failure the owner is asked to write again. One
 * thread: that of the links.
 */
#ifndef TORC_NODE_BUS_BROADCAST_H
#define TORC_NODE_BUS_BROADCAST_H

#include "base/buf.h"
#include "base/limits.h"
#include "node/bus/link.h"
#include "node/resp/reply.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BROADCAST_RETRY_MS 20 /* a recipient gets nothing for so long after a failure */

struct links;

enum broadcast_scope {
    TO_ALL_UP,       /* the nodes that serve slots, this one too */
    TO_PRIMARIES,    /* the same, without other nodes that are leaving and lead no slot any more */
    TO_OTHERS_UP,    /* the nodes that serve slots, without this one */
    TO_OTHERS_ALIVE, /* also nodes that are syncing: they have clients too */
    TO_OTHERS,       /* also nodes that are down in the view */
};

/* Walks through the nodes of a scope, in the order of the view. Any thread. */
struct recipients {
    struct node *node;
    const struct view *view; /* borrowed; NULL has no nodes */
    enum broadcast_scope scope;
    size_t next;
    /* the present node */
    const struct node_id *id;
    /* NULL only in a scope with this node: it is this one, or memory is lacking. */
    struct peer *peer;
};

/* Moves to the first node, or to the next. False: there is none. */
bool recipients_next(struct recipients *recipients);

/* The state for one node. It is the first member of the owner's struct, which begins zeroed. */
struct recipient {
    struct link_request link_request; /* must be first */
    struct broadcast *broadcast;      /* NULL after broadcast_destroy: the response frees it */
    struct recipient *next;           /* in `all` */
    uint16_t peer;
    bool is_member; /* false: the node has left, and gets nothing until it joins again */
    bool in_flight;
    uint64_t epoch;          /* of the last view that had it in the scope */
    uint64_t retry_at_ms;    /* monotonic */
    struct buf request;      /* the link borrows it if it is large */
    struct bytes attachment; /* `write` may set it: the rest of the request, borrowed until
                                `take_reply` */
};

struct broadcast_type {
    size_t recipient_size; /* of the owner's struct */
    uint64_t timeout_ms;   /* for each response */
    /* Writes the recipient's next request. False: it needs none now. */
    bool (*write)(struct recipient *recipient, struct reply_writer *writer, uint64_t now_ms);
    /* Called once for each request that was written. `reply` is borrowed. NULL: none has come, and
     * the request may or may not have been executed. */
    void (*take_reply)(struct recipient *recipient, const struct bytes *reply);
    /* Optional. The recipient has left. Any request in flight has been failed already. */
    void (*left)(struct recipient *recipient);
};

struct broadcast {
    const struct broadcast_type *type;
    struct links *links;
    void *owner;           /* for the callbacks */
    struct recipient *all; /* also those that have left */
    struct recipient *by_peer[NODES_MAX];
    size_t in_flight; /* requests */
    uint64_t epoch;   /* of the view that it has followed */
};

/* Creates a broadcast without recipients. NULL without memory. */
struct broadcast *broadcast_create(const struct broadcast_type *type, struct links *links,
                                   void *owner);
/* No callback follows. NULL is allowed. `take_reply` may call it, unless `take_reply` was itself
 * called from a function below. */
void broadcast_destroy(struct broadcast *broadcast);

/* Makes the peer a recipient, unless it is one. NULL without memory. */
struct recipient *broadcast_add(struct broadcast *broadcast, uint16_t peer);
void broadcast_remove(struct recipient *recipient);
/* Adds and removes recipients, so that they are the other nodes of the scope. Without memory a node
 * is left out until the next call. */
void broadcast_follow_view(struct broadcast *broadcast, const struct view *view,
                           enum broadcast_scope scope);
/* Sends a request to each recipient that is idle and needs one. */
void broadcast_send(struct broadcast *broadcast, uint64_t now_ms);

#endif
