/*
 * A plan: what a change of the ring would move, before it is made. It compares where two sealed
 * views place the slots, whatever the status of their nodes. Pure; one owner.
 *
 *      from:  what the first view places now (slots that have moved: by its target ring)
 *      to:    what the second view places in the end (by its target ring, if it has one)
 *
 * If `next` is a clone of `view` with a ring change, plan_create(view, next) is the whole change.
 * For a view that is changing, plan_create(view, view) is what is left of the change.
 */
#ifndef TORC_RING_PLAN_H
#define TORC_RING_PLAN_H

#include "base/limits.h"
#include "ring/view/view.h"

#include <stddef.h>
#include <stdint.h>

/* A node that is in one of the views or in both. Slots are counted by rank; 0 = primary. */
struct plan_node {
    struct node_id id;
    uint32_t slots_from[COPIES_MAX];
    uint32_t slots_to[COPIES_MAX];
};

struct plan {
    struct plan_node *nodes; /* sorted by id */
    size_t node_count;

    uint32_t primaries_moved; /* slots whose primary changes */
    uint32_t copies_moved;    /* (slot, new owner) pairs: each means that the slot's data is sent */
};

/* Compares two sealed views. NULL without memory. */
struct plan *plan_create(const struct view *from, const struct view *to);
void plan_destroy(struct plan *plan); /* NULL is allowed */

#endif
