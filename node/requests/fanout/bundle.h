/*
 * The parts of a command on many keys that one other node leads. They are sent as one frame, for
 * which one child of the command waits, and each gets its own response. A part that gets anything
 * but a small reply becomes a child itself, as if it had been sent alone. So it keeps its place in
 * its slot's order, and is sent again as any request is. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_BUNDLE_H
#define TORC_NODE_REQUESTS_FANOUT_BUNDLE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct execution;
struct request;
struct split;
struct worker;

#define BUNDLE_ITSELF SIZE_MAX /* the `part` of the child that waits for a bundle */

/* Who has split the command. */
struct bundle_owner {
    /* Creates a child without its text, and does not start it. NULL without memory. */
    struct request *(*add_child)(void *owner, size_t part, uint16_t slot);
    /* The reply of a part that has needed no child. Borrowed. */
    void (*take_reply)(void *owner, size_t part, struct bytes reply);
};

/* The peer to which this part of a client's request may go in a bundle; PEER_NONE: none. */
uint16_t bundle_peer_for(const struct request *parent, const struct execution *part);
/* Sends at most BUNDLE_PARTS_MAX such parts. False: they are still the caller's. */
bool bundle_send(struct request *parent, const struct bundle_owner *type, void *owner,
                 struct split *split, const uint32_t *parts, size_t count,
                 uint16_t peer) TORC_MUST_USE;
/* Call after a newer view came, as requests_follow_view. */
void bundles_follow_view(struct worker *worker);

#endif
