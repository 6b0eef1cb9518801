/* Chooses the status and the flags of each node in the next view. Pure. */
#ifndef TORC_RING_MEMBERSHIP_NODES_H
#define TORC_RING_MEMBERSHIP_NODES_H

#include "ring/membership/membership.h"

/* True if a node has restarted or died, and another node has not been heard since, so that it may
 * have crashed at the same time. With persistence, one view must take both down. Otherwise the
 * second node would seem to have outlived the first, and only its files would count. */
bool membership_awaits_other_ends(const struct membership_input *input);
/* `next` is a clone of the present view. True if a node has changed in it. */
bool membership_update_nodes(const struct membership_input *input, struct view *next);

#endif
