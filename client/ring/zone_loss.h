/*
 * What the loss of a whole zone would do to the cluster as it is now. Pure.
 */
#ifndef TORC_CLIENT_RING_ZONE_LOSS_H
#define TORC_CLIENT_RING_ZONE_LOSS_H

#include "ring/view.h"

struct zone_loss {
    const char *zone;   /* borrowed from the view */
    size_t voters_left; /* in other zones, and not down */
    bool keeps_majority;
    uint32_t slots_lost; /* that have a copy now, and none in another zone */
};

/* Moves on to the next zone by name. Begin with the zone "". False after the last. */
bool zone_loss_next(const struct view *view, struct zone_loss *loss);

#endif
