/* Chooses the key groups of the next view. Pure. */
#ifndef TORC_RING_MEMBERSHIP_GROUPS_H
#define TORC_RING_MEMBERSHIP_GROUPS_H

#include "ring/membership/membership.h"

/* True if some slot has no owner up, and a node that is syncing may bring it back. Gathering
 * (key_groups_sweep.h) waits for such slots. */
bool membership_awaits_slots(const struct view *view);
/* Gives `next` the next version of the groups, if one is due. The nodes of `next` must be final.
 * 0, or TORC_ENOMEM: then `next` lacks a sweep that it needs, and must not be proposed. */
int membership_change_groups(const struct membership_input *input, bool settled,
                             struct view *next) TORC_MUST_USE;

#endif
