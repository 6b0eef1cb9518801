/* Begins, advances and ends ring changes in the next view. Pure. */
#ifndef TORC_RING_MEMBERSHIP_RING_H
#define TORC_RING_MEMBERSHIP_RING_H

#include "ring/membership/membership.h"

/* For a settled view without a ring change. Admits and removes nodes, and begins a change if the
 * weights or the copies are to change. True if `next` has changed. */
bool membership_begin_change(const struct membership_input *input, struct view *next);
/* For a view with a ring change. Moves slots, ends the change or turns it back. True if a next view
 * is due. */
bool membership_continue_change(const struct membership_input *input, struct view *next);

#endif
