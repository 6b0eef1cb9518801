/*
 * The watcher is a small process beside the node. When the node's process has ended, for example by
 * a crash or SIGKILL, the watcher tells the voters. They then need not wait for the node's lease to
 * end. docs/internals/proof.md, "Why a watcher may end a lease", says why that is safe.
 *
 *      the node ── writes ──► struct watcher, in shared memory ── read once ──► the watcher
 *
 *   watcher.c          the orders that the node leaves for the watcher
 *   watcher_process.c  starts the process, which waits for the node's end
 *   watcher_send.c     sends the farewell
 *
 * The node never waits for the watcher. If there is no watcher, a failover takes a lease.
 */
#ifndef TORC_NODE_WATCHER_WATCHER_H
#define TORC_NODE_WATCHER_WATCHER_H

#include "base/limits.h"
#include "node/security/secret.h"
#include "ring/gossip/gossip.h"
#include "ring/quorum/quorum.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

struct watcher_voter {
    struct node_id id;
    struct gossip_address address;
};

/* What the watcher is to say if the node ends now, and to whom. */
struct watcher_orders {
    struct quorum_run run;
    struct watcher_voter voters[VOTERS_MAX];
    size_t voter_count;           /* 0 = the watcher says nothing */
    char bind[HOST_SIZE_MAX + 1]; /* the address to send from */
    struct secrets secrets;       /* none = the farewell is not sealed */
    bool allows_plain;            /* see struct sealer */
};

/* Begins zeroed. The node's control thread writes it; any thread may read `pid`. */
struct watcher {
    _Atomic int pid; /* of the watcher; 0 = there is no watcher */
    /* The node may be killed while it writes orders. So it writes the unused element, and then
     * changes `current`. */
    struct watcher_orders orders[2];
    _Atomic unsigned current;
};

/* Replaces the orders, by a copy. */
void watcher_set_orders(struct watcher *watcher, const struct watcher_orders *orders);
/* The last orders that were written whole. Borrowed until the next watcher_set_orders. */
const struct watcher_orders *watcher_get_orders(const struct watcher *watcher);

#endif
