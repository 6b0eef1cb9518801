/*
 * Copies the moving keys of a key group to their next slots, and later deletes them where they no
 * longer belong. It asks the slots with ordinary requests (slot_keys.c), so failovers and ring
 * changes need no rule here. The keys are frozen, so each request may be made again: when another
 * node comes to lead the group's slot, its mover begins anew. One thread: worker 0.
 */
#ifndef TORC_NODE_GROUPS_MOVER_H
#define TORC_NODE_GROUPS_MOVER_H

#include <stdint.h>

struct worker;

void mover_tick(struct worker *worker, uint64_t now_ms);
void mover_destroy(struct worker *worker);

#endif
