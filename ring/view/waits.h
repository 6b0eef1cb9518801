/*
 * Summarizes why a cluster is not fully healthy: which nodes are down or being refilled, and how
 * many slots are affected until those nodes are back. A pure function of the view.
 */
#ifndef TORC_RING_WAITS_H
#define TORC_RING_WAITS_H

#include "ring/slot_set.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Why a slot waits for a node; the gravest first. */
enum wait_reason {
    WAIT_TO_BE_SERVED, /* the node holds its newest copy, so nobody serves the slot */
    WAIT_TO_MOVE,      /* the ring change under way is to move the slot to the node */
    WAIT_FOR_COPY,     /* the slot has a copy less than it should */
    WAIT_REASONS,
};

/* How many slots wait for one node. Each is counted once, for its gravest reason. */
struct waits {
    uint32_t slots[WAIT_REASONS];
    /* With persistence: the slots that begin empty if the node, which is down, is forgotten; and
     * those of them of which another node has older files. */
    uint32_t emptied, older;
};

/* Fills one element for each node of the sealed view. */
void waits_count(const struct view *view, struct waits *out);

/* With persistence: what it costs to forget all nodes that are down and not forgotten yet. */
struct waits_loss {
    uint32_t nodes;
    uint32_t emptied; /* slots that begin empty */
};
struct waits_loss waits_count_loss(const struct view *view);

/* Without persistence: what it costs if some nodes restart, and so lose their memory. */
struct waits_restart {
    uint32_t lost;  /* slots that lose all copies with their last writes */
    uint32_t older; /* those of them of which another node has an older copy */
};
/* `restarts` has an element for each node. Other nodes have current copies of the slots in
 * `current`: see replication/copy.h. */
struct waits_restart waits_count_restart(const struct view *view, const bool *restarts,
                                         const struct slot_set *current);

/* The slots that had a copy with their last writes in the earlier view, and have none in `view`.
 * They begin empty, unless a node has a current copy. Each loss is counted by one pair of views
 * only. */
uint32_t waits_count_emptied(const struct view *before, const struct view *view);

/* The node for which the most slots wait to be served; if there is none, the one for which the most
 * wait to move. A node that is down comes before one that syncs, which may only be waiting for it.
 * -1: no slot waits for either. */
int waits_find_gravest(const struct view *view, const struct waits *waits);

#endif
