/*
 * A *stray* is a key that lies in another slot than the one in which the groups place it. A slot
 * has strays if it has gone back to a state from before a change of the groups. Pure.
 *
 * A *sweep* is the step GROUPS_CLEAN for all slots and all keys: it deletes every stray. It needs
 * no history of the groups. The groups mark a sweep by a prefix of the group "*", a name that no
 * operator can give. It is never in force. It is `moving`, and then `unsaved`, as any other prefix.
 *
 * A slot that is *salvaged* from damaged files may have lost the keys that moved into it, so a
 * stray may be their only copy. The sweep then begins with *gathering*: the step GROUPS_SWITCH, in
 * which only the mark is moving, with the failure GROUPS_NO_OWNER. Nodes hold all their clients'
 * keys, slots refuse them, and the salvaged slots get their strays. The step is repeated without
 * the failure, so that all slots take keys again before any node releases its clients.
 *
 *      STEADY, MEASURE or CLEAN ─► SWITCH (gathering) ─► SWITCH ─► CLEAN (the sweep) ─► STEADY
 */
#ifndef TORC_RING_KEY_GROUPS_SWEEP_H
#define TORC_RING_KEY_GROUPS_SWEEP_H

#include "ring/view/key_groups.h"

/* The next version, in which a sweep begins, or begins again. A change before GROUPS_SWITCH is
 * undone. If keys are held, the sweep comes after GROUPS_SWITCH. NULL without memory. */
const struct key_groups *key_groups_sweep(const struct key_groups *groups);
/* Likewise, but it begins with gathering. The groups must not hold keys. */
const struct key_groups *key_groups_gather_and_sweep(const struct key_groups *groups);
/* True if the step GROUPS_CLEAN of these groups, now or next, is a sweep. */
bool key_groups_are_swept(const struct key_groups *groups);
/* True while the groups are gathering. key_groups_move_key is then true of every client's key. */
bool key_groups_are_gathering(const struct key_groups *groups);

#endif
