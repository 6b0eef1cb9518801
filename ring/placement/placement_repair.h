/*
 * Finds owners for slots that the rounds of placement left without one at a rank, because every
 * member that may own them is full. Internal to placement.
 */
#ifndef TORC_RING_PLACEMENT_REPAIR_H
#define TORC_RING_PLACEMENT_REPAIR_H

#include "ring/placement/placement_table.h"

#include <stdbool.h>
#include <stddef.h>

/*
 * Finds owners at `rank` by trading slots within the bounds. With `zones` it keeps the owners of
 * each slot in distinct zones. Returns how many slots got an owner.
 */
size_t repair_rank(struct table *table, unsigned rank, bool zones);

#endif
