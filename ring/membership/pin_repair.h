/*
 * Rewrites the pins that a ring change would make idle, so that their slots stay with the owners
 * that survive the change. Only the proposer of a view does this: the voters agree on the result.
 * Pure.
 *
 * - Owners that keep a weight stay, as far as the number of copies and the rule of zones allow.
 * - A replica succeeds a lost primary, unless it lacks the room to lead and a new owner has it.
 * - A free place goes to the ring's own choice. If a large slot would evict keys there, it goes to
 *   the node that will be least full.
 * - A pin that is idle already stays as it is, because its nodes do not have the slot.
 * - An orderly stop leaves a pin idle if the slot fits the ring's own owners. The pin applies again
 *   when the node returns, so a rolling restart does not scatter the pins.
 */
#ifndef TORC_RING_PIN_REPAIR_H
#define TORC_RING_PIN_REPAIR_H

#include "ring/membership/estimate.h"

/* `pins` are those of the planned target ring. Afterwards `estimate` counts their slots at the new
 * owners. */
void pin_repair_all(struct estimate *estimate, struct pins *pins);

/* For a slot without a pin that does not fit its planned owners: finds a pin that an operator may
 * propose now, and with which the slot fits after the change. False if there is none. Afterwards
 * `estimate` no longer counts the slot. */
bool pin_repair_find_cure(struct estimate *estimate, uint16_t slot, struct pin *out);

#endif
