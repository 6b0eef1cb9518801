/*
 * The parent request of a blocking command over several slots. The parent waits in no slot itself:
 * its child requests look, wait and pop in the slots of its keys. Shared by cross_waits.c,
 * stream_waits.c and node_request.c. One thread: the request's worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_BLOCKING_WAIT_PARENT_H
#define TORC_NODE_TRANSACTIONS_BLOCKING_WAIT_PARENT_H

#include "base/buf.h"
#include "node/requests/machine/join.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct request;

struct wait_parent {
    struct join join;
    void (*destroy)(void *owner); /* frees the join's owner, which contains this struct */
    struct request *request;      /* the client's */
    bool blocks;      /* the present children block for values, instead of replying soon */
    struct buf reply; /* for the client, once a child has produced it */
};

struct wait_child {
    const struct bytes *argv; /* borrowed until return */
    size_t argc;
    uint16_t slot;
    int protocol;
    bool again;        /* continues an earlier wait, so it survives a time without a primary */
    bool blocks;       /* may wait for a value, at the client's place in the slot's queue */
    uint64_t until_ms; /* the end of that wait; monotonic clock; 0 = never */
};

/* Takes the request over. The caller has set `join` and `destroy`. */
void wait_parent_begin(struct wait_parent *parent, struct request *request);
/* Starts a child. False: there is no memory, and no reply will come. */
bool wait_parent_start(struct wait_parent *parent, const struct wait_child *child);
/* Makes the child's reply the client's reply. */
void wait_parent_keep(struct wait_parent *parent, struct request *child);

/* The functions below hand the request back, and call `destroy`. */

/* Ends the wait if the client is gone or was unblocked. False: nothing was done. */
bool wait_parent_end_if_unblocked(struct wait_parent *parent);
void wait_parent_time_out(struct wait_parent *parent);
/* Returns the request, with `reply` as its answer. The caller finishes it. */
struct request *wait_parent_end(struct wait_parent *parent);

#endif
