/*
 * Receives the invalidations of all other nodes, for clients of the client port that track prefixes
 * (CLIENT TRACKING ... BCAST). The worker broadcasts the prefixes to the nodes that are up, over
 * links of its own, and passes their invalidations on. See tracking.h.
 *
 *      client ◄─ worker ◄─ FRAME_INVALIDATE ◄─ every other node: any key that has one of the
 * prefixes
 *
 * Changes may go unheard when a link breaks, when its peer is silent, and until a node that has
 * come up is asked. The worker then invalidates all keys. One thread: the worker.
 */
#ifndef TORC_NODE_TRACKING_REMOTE_CHANGES_H
#define TORC_NODE_TRACKING_REMOTE_CHANGES_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct remote_changes;
struct worker;

/* CLIENT TRACKING ON BCAST on the client port, after tracking_begin. True: the reply follows once
 * every node reports changes (see async_reply.h). False: the handler replies, because they all do
 * already. Any key if `count` is 0. */
bool remote_changes_begin(struct call *call, const struct bytes *prefixes, size_t count);
/* Asks nodes that have come up, and all others whether they are still there. */
void remote_changes_tick(struct worker *worker, uint64_t now_ms);
/* When the worker ends. */
void remote_changes_destroy(struct remote_changes *changes);

#endif
