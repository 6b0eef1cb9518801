/*
 * Delivers the invalidation messages of client-side caching. The thread that changes a key posts a
 * message to the mailbox of the client's worker. It does so under the slot's lock, so the message
 * is there before anybody can know of the change. The worker passes the message on to the client.
 *
 *      slot lock held: posting ─► mailbox of a worker ─► invalidation_collect ─► connection
 *
 * The worker empties its mailbox before it sleeps. It also does so before it executes a command
 * without keys for a client that gets invalidations: after a PING, the client has been told of
 * every change made before the PING. On one connection, a message comes after the replies to
 * everything executed before it.
 */
#ifndef TORC_NODE_TRACKING_INVALIDATION_H
#define TORC_NODE_TRACKING_INVALIDATION_H

#include "base/bytes.h"
#include "node/core/peers.h"

#include <stdint.h>

struct invalidation;
struct node;
struct worker;

/* A client of this node: the index of its worker, and its id. */
typedef uint64_t client_place;
#define CLIENT_PLACE_ID_BITS 56
static inline client_place client_place_of(unsigned worker_index, uint64_t id)
{
    return (uint64_t)worker_index << CLIENT_PLACE_ID_BITS | id;
}
static inline unsigned client_place_worker(client_place place)
{
    return (unsigned)(place >> CLIENT_PLACE_ID_BITS);
}
static inline uint64_t client_place_id(client_place place)
{
    return place & ((UINT64_C(1) << CLIENT_PLACE_ID_BITS) - 1);
}

/* The messages about one change, which may go to many clients. */
struct posting {
    struct node *node;
    const struct worker *self;            /* the calling worker; NULL = another thread */
    struct bytes key;                     /* borrowed; data NULL: any key may have changed */
    uint64_t writer;                      /* id of the client that has changed it; 0 = not known */
    struct invalidation *by[WORKERS_MAX]; /* the unfinished message for each worker; NULL = none */
};

void posting_init(struct posting *posting, struct node *node, const struct worker *self,
                  struct bytes key);
/* Adds a receiver. The client `from` has cached the key; `to` gets its invalidations, and is
 * usually the same client. `prefix` says which BCAST prefix of `from` the key matches, counted from
 * 1; 0 = none. Consecutive keys with one prefix share a message, as in Redis. Ends the process if
 * there is no memory, because the client would keep an outdated value. */
void posting_add(struct posting *posting, client_place to, client_place from, size_t prefix);
/* Posts the unfinished messages. */
void posting_send(struct posting *posting);

/* This worker: sends its clients everything that was posted for them. */
void invalidation_collect(struct worker *worker);
/* When the worker ends: frees messages that nobody will read. */
void invalidation_discard(struct worker *worker);

#endif
