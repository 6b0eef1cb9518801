/*
 * Receives the invalidations of all other nodes, for clients of the client port that track prefixes
 * (CLIENT TRACKING ... BCAST). The worker sends the prefixes to the nodes that are up, over links
 * of its own, and passes their invalidations on. See tracking.h.
 *
 *      client ◄─ worker ◄─ FRAME_INVALIDATE ◄─ every other node, for keys with these prefixes
 *
 * Changes may be missed when a link breaks, when a peer is silent, and before a node that has come
 * up gets the prefixes. The worker then invalidates all keys. One thread: the worker.
 */
#ifndef TORC_NODE_TRACKING_REMOTE_CHANGES_H
#define TORC_NODE_TRACKING_REMOTE_CHANGES_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct links;
struct remote_changes;
struct worker;

/* For CLIENT TRACKING ON BCAST on the client port, after tracking_begin.
 * True: the reply follows once every node reports changes (see async_reply.h). False: all nodes do
 * so already, and the handler replies. */
bool remote_changes_begin(struct call *call, const struct bytes *prefixes, size_t count);
/* Such a client has turned tracking off, or has gone. */
void remote_changes_end(struct worker *worker);
/* Sends the prefixes to nodes that have come up, and checks that the others are still there. Has
 * them forget the prefixes that no client needs any more. */
void remote_changes_tick(struct worker *worker, uint64_t now_ms);
/* The links on which the invalidations come; NULL while no client needs them. Borrowed until the
 * next tick. */
const struct links *remote_changes_links(const struct worker *worker);
/* When the worker ends. */
void remote_changes_destroy(struct remote_changes *changes);

#endif
