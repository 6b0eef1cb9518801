/*
 * What a rebalance evens out: the load that each slot puts on each of its owners. A load stays with
 * its rank when another node takes that rank. Pure.
 */
#ifndef TORC_CLIENT_RING_SLOT_LOADS_H
#define TORC_CLIENT_RING_SLOT_LOADS_H

#include "base/limits.h"

struct slot_loads {
    double by_rank[COPIES_MAX][SLOT_COUNT]; /* rank 0 is the primary */
    double of_one_event; /* if the loads are counts of events that come at random; else 0 */
};

#endif
