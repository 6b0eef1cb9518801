/*
 * Moves the keys of a key group: copies them to their new slots in GROUPS_COPY, and deletes the
 * leftover copies in GROUPS_CLEAN. The mover sends ordinary requests to the slots (slot_keys.c), so
 * failovers and ring changes need no special care. No client can change the keys during the copy,
 * so every request can be repeated: if another node becomes primary of the group's slot, its mover
 * starts over. One thread: worker 0.
 *
 * While the groups gather (ring/view/key_groups_sweep.h), each node that has salvaged slots runs a
 * mover. It looks through all slots, and copies the strays that belong in the salvaged ones.
 */
#ifndef TORC_NODE_GROUPS_MOVER_H
#define TORC_NODE_GROUPS_MOVER_H

#include <stdint.h>

struct worker;

void mover_tick(struct worker *worker, uint64_t now_ms);
void mover_destroy(struct worker *worker);

#endif
