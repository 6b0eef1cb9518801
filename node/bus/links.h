/*
 * A thread's links (link.h), its connections for requests: one to each peer, created when first
 * needed. Each worker has such a set, and so has the control thread.
 */
#ifndef TORC_NODE_BUS_LINKS_H
#define TORC_NODE_BUS_LINKS_H

#include "base/limits.h"
#include "node/bus/link.h"

#include <stddef.h>
#include <stdint.h>

struct links {
    struct trunks trunks; /* through which they connect */
    /* Copied to each link: see link.h. */
    void (*invalidate)(struct link *link, const struct frame *frame);
    void (*lost)(struct link *link);
    void *context;
    bool (*is_abandoned)(const struct link_request *request);
    struct link *by_peer[NODES_MAX]; /* by the peer's index; NULL until needed */
    size_t count;                    /* links that were made */
};

/* The link to that peer; NULL without memory. */
struct link *links_get(struct links *links, uint16_t peer);
/* Ends the requests and the trunks that are past their deadlines. */
void links_expire(struct links *links, uint64_t now_ms);
/* Frees the empty buffers of all links and trunks. */
void links_trim(struct links *links);
/* See link_give_up. */
void links_give_up(struct links *links,
                   bool (*gone)(void *context, const struct link_request *request), void *context);
/* Closes and frees all links and trunks. */
void links_close(struct links *links);

#endif
