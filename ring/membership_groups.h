/* Chooses the key groups of the next view. Pure; used by membership.c. */
#ifndef TORC_RING_MEMBERSHIP_GROUPS_H
#define TORC_RING_MEMBERSHIP_GROUPS_H

#include "ring/membership.h"

/* Gives `next` the next version of the groups, if one is due. The nodes of `next` must be final.
 * 0, or TORC_ENOMEM: then `next` lacks a sweep that it needs, and must not be proposed. */
int membership_change_groups(const struct membership_input *input, bool settled,
                             struct view *next) TORC_MUST_USE;

#endif
