/*
 * A node's *room*: the bytes of keys and values that it can hold, as its INFO shows. Pure.
 */
#ifndef TORC_RING_DIAGNOSIS_ROOM_H
#define TORC_RING_DIAGNOSIS_ROOM_H

#include "ring/diagnosis/summary.h"
#include "ring/membership/capacity.h"

/* Writes evict down to this part of the room in memory: see node/core/budget.h. */
#define ROOM_TARGET ((100 - CAPACITY_GAP_PERCENT) / 100.0)

/* What the overhead leaves of --memory. 0 if the node has no limit, or has not answered. */
double room_in_memory(const struct node_info *info);
/* The same, but with the least overhead of any node. Overheads vary with the load, and nodes with
 * equal limits must compare as equal. */
double room_nominal(const struct summary *summary, size_t index);
/* Adds the node's flash file to `memory`, one of the results above. `immovable` is the part of the
 * data, 0 to 1, that must stay in memory. */
double room_with_flash(double memory, const struct node_info *info, double immovable);

/* A rule of the diagnosis. It names each node that has too little room for its share of the slots,
 * because the primaries of all those slots evict for that node. */
void room_find_small_nodes(const struct summary *summary, struct findings *out);

#endif
