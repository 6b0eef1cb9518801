/*
 * A client's blocking command that does not wait itself: its children look, wait and pop in the
 * slots of its keys. What waits.c, stream_waits.c and node_request.c share. One thread: the
 * request's worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_WAIT_PARENT_H
#define TORC_NODE_TRANSACTIONS_WAIT_PARENT_H

#include "base/buf.h"
#include "node/requests/machine/join.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct request;

struct wait_parent {
    struct join join;
    void (*destroy)(void *owner); /* frees the join's owner, and so this struct */
    struct request *request;      /* the client's */
    bool blocks;                  /* the children wait for values; other children reply soon */
    struct buf reply;             /* for the client, once a child has one */
};

struct wait_child {
    const struct bytes *argv; /* borrowed until return */
    size_t argc;
    uint16_t slot;
    int protocol;
    bool again;        /* the wait has begun before, so it goes on while the slot has no leader */
    bool blocks;       /* it may wait for a value, in the client's place in the slot's queue, */
    uint64_t until_ms; /* so long; monotonic; 0 = for ever */
};

/* Takes the request over. The caller has set `join` and `destroy`. */
void wait_parent_begin(struct wait_parent *parent, struct request *request);
/* False: there is no memory, and no reply will come. */
bool wait_parent_start(struct wait_parent *parent, const struct wait_child *child);
/* Moves the child's reply to `reply`. */
void wait_parent_keep(struct wait_parent *parent, struct request *child);

/* These hand the request back, and call `destroy`. */

/* Only if the client is gone, or is to wait no longer. False: nothing was done. */
bool wait_parent_end_if_unblocked(struct wait_parent *parent);
void wait_parent_time_out(struct wait_parent *parent);
/* Returns the request, with `reply` as its answer. The caller finishes it. */
struct request *wait_parent_end(struct wait_parent *parent);

#endif
