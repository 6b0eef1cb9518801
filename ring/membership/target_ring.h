/*
 * The last step in making a target ring, once its weights and its number of copies are chosen. The
 * voters, a node that removes itself and torc-ring all take it, so they decide alike. Pure.
 */
#ifndef TORC_RING_TARGET_RING_H
#define TORC_RING_TARGET_RING_H

#include "ring/membership/membership.h"

/*
 * Rewrites the pins that the change in `next` would make idle (pin_repair.h), and checks the memory
 * (capacity.h). `next` is an unsealed successor of the sealed `view`, and `states` has an entry for
 * each node of `view`. True if the change may begin.
 *
 * After false, *shortage has the reason, unless an allocation failed. If *shortage already names
 * this change, the result is false at once, and `next` stays as it is. The caller clears *shortage
 * when it is old.
 */
bool target_ring_complete(const struct view *view, const struct member_state *states,
                          struct view *next, struct shortage *shortage);

#endif
