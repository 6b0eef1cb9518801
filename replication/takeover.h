/*
 * Failover and handover: how a node takes over the slots of which a view makes it the primary. It
 * queries every other node that is up. Each answer confirms that the node has installed the same
 * view, and gives the positions of its copies and the slots that it still serves as *acting*
 * primary. When all have answered, the new primary tells the acting primaries to stop. If another
 * copy is ahead of its own, it fetches that copy. Then it attaches the owners (copy_step), and
 * serves the slot.
 *
 *      new view ─► query ─► all have answered ─► stop ─► resolve ─► (send) ─► copy_step ─► serving
 *      old primary: serves ............................┘
 *
 * It does not wait for nodes that are not up, because a view marks a node so only after its lease
 * has run out. Pure. One owner, the control thread or the simulator; but any thread may call
 * takeover_serve.
 */
#ifndef TORC_REPLICATION_TAKEOVER_H
#define TORC_REPLICATION_TAKEOVER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "replication/copy.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct takeover;

/* The callbacks through which a takeover reaches the copies. Each gets `context`. */
struct takeover_host {
    void *context;
    /* Locks the slot and returns its copy, until `unlock` is called. NULL: a long command holds the
     * slot; it is not locked. */
    struct copy *(*lock)(void *context, uint16_t slot);
    void (*unlock)(void *context, uint16_t slot);
    /* This node has just stopped serving the slot, which is locked. May be NULL. */
    void (*stopped)(void *context, uint16_t slot);
    /* The slot is resolved: its members may be attached. It is locked. May be NULL. */
    void (*resolved)(void *context, uint16_t slot);
    const struct copy_host *copies;
    /* Deliberate mistakes: the simulator proves that it finds each of them. */
    bool break_ask_nobody; /* serves without asking the others */
    bool break_go_on;      /* a node that is told to stop goes on serving */
};

/* NULL without memory. The host is borrowed until takeover_destroy. */
struct takeover *takeover_create(const struct takeover_host *host);
void takeover_destroy(struct takeover *takeover);
/* Starts over, after a view was installed in every copy. Retains the view and copies `peers`. 0, or
 * TORC_ENOMEM (nothing is taken over until a later call succeeds). */
int takeover_begin(struct takeover *takeover, const struct copy_view *installed) TORC_MUST_USE;
enum takeover_request {
    TAKEOVER_NOTHING,
    TAKEOVER_QUESTION,
    TAKEOVER_STOP, /* the peer stops serving slots, which are unserved until taken over */
};

/* Says whether the log's queue can take more. While it is full, the fetches of a recovery pause. */
void takeover_note_log(struct takeover *takeover, bool is_full);
/* Appends the next request to that peer, if there is one. There is no next request until
 * takeover_answered has been called for the last one. */
enum takeover_request takeover_request(struct takeover *takeover, uint16_t peer, uint64_t now_ms,
                                       struct buf *out);
/* Hands over the answer to the last request to that peer. `epoch` is what takeover_epoch returned
 * when the request was sent. data NULL = there was no answer. */
void takeover_answered(struct takeover *takeover, uint16_t peer, uint64_t epoch,
                       struct bytes answer, uint64_t now_ms);
/* True while a peer sends copies part by part. Each part takes a request, so call takeover_request
 * often. */
bool takeover_is_fetching(const struct takeover *takeover);
/* Returns the epoch of the view under which slots are being taken over; 0 before the first. */
uint64_t takeover_epoch(const struct takeover *takeover);
/* True if slots wait for an answer of that peer. */
bool takeover_waits_for(const struct takeover *takeover, uint16_t peer);
/* Calls copy_resolve for each slot whose answers are complete. Returns how many slots are left. */
size_t takeover_tick(struct takeover *takeover, uint64_t now_ms);
/* Discards the answers and queries again, because nodes may have loaded data files since. */
void takeover_ask_again(struct takeover *takeover);
/* Returns how many slots are not resolved yet. */
size_t takeover_unresolved(const struct takeover *takeover);

/* The answering side: appends the answer to a request of the peer `requester`. `own_epoch` is the
 * epoch of the view installed here. 0, TORC_ESTALE (the request is for another view),
 * TORC_ECORRUPT, TORC_ENOMEM. */
int takeover_serve(const struct takeover_host *host, uint16_t requester, uint64_t own_epoch,
                   struct bytes request, struct buf *answer) TORC_MUST_USE;

#endif
