/*
 * Finds the slots that weights cannot even out. A weight decides how many slots a node gets, but
 * not which. So it only moves a *heavy* slot by chance, together with much other data. Pure.
 */
#ifndef TORC_CLIENT_RING_HEAVY_SLOTS_H
#define TORC_CLIENT_RING_HEAVY_SLOTS_H

#include "client/ring/model/slot_loads.h"
#include "ring/view/view.h"

#define HEAVY_SLOTS_LISTED 8

struct heavy_slot {
    uint16_t slot;
    uint16_t primary;  /* in view->nodes */
    double part;       /* of the sum of all slots: 0.1 = 10 % */
    const char *group; /* the key group in it, borrowed from the view; NULL = none */
};

struct heavy_slots {
    struct heavy_slot listed[HEAVY_SLOTS_LISTED]; /* the heaviest first */
    size_t listed_count;
    size_t count;
    bool overload_a_node; /* some node would be well above its share with no other slot */
};

/* `shares` is from due_shares. */
struct heavy_slots heavy_slots_find(const struct view *view, const struct slot_loads *loads,
                                    const double *shares);

#endif
