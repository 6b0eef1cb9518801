/*
 * Copies what a node has announced of itself, such as its address and ports, into its entry in a
 * view. Pure.
 */
#ifndef TORC_RING_ANNOUNCED_H
#define TORC_RING_ANNOUNCED_H

#include "ring/view/view.h"

/* For a node that joins, or has restarted. */
void announced_copy(struct view_node *entry, const struct view_node *announced);
/* A node without a share in either ring gets the zone that it announces. True if that is new. */
bool announced_follow_zone(struct view_node *entry, const struct view_node *announced);
/* Zones decide where replicas are placed, but only a ring change moves keys. So nodes that have
 * restarted with another zone get their old zones back, unless every slot stays where it is. `next`
 * is an unsealed successor of `view`, with the same nodes. */
void announced_keep_placement(const struct view *view, struct view *next);

#endif
