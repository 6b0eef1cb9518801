/*
 * A *sweep* is the step GROUPS_CLEAN for all slots and all keys: it deletes each key that the
 * groups place in another slot. A slot needs that if it goes on from an older copy, because nobody
 * knows which groups there were then. Pure; needs FEATURE_KEEP_OLDER_ONCE.
 *
 * The groups mark a sweep by a prefix of the group "*", a name that no operator can give. It is
 * never in force, and matches no key. It is `moving`, and then `unsaved`, as any other prefix.
 */
#ifndef TORC_RING_KEY_GROUPS_SWEEP_H
#define TORC_RING_KEY_GROUPS_SWEEP_H

#include "ring/key_groups.h"

/* The next version, in which a sweep begins, or begins again. A change before GROUPS_SWITCH is
 * undone. If keys are held, the sweep comes after GROUPS_SWITCH. NULL without memory. */
const struct key_groups *key_groups_sweep(const struct key_groups *groups);
/* True if the step GROUPS_CLEAN of these groups is a sweep. */
bool key_groups_are_swept(const struct key_groups *groups);

#endif
