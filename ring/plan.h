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
#include "ring/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A node that is in one of the views or in both. Slots are counted by rank; 0 = primary. */
struct plan_node {
    struct node_id id;
    double share_from; /* slots that it should lead by its weight */
    double share_to;   /* the same after the change */
    uint32_t slots_from[COPIES_MAX];
    uint32_t slots_to[COPIES_MAX];
    uint32_t copies_gained; /* slots whose data it must be sent */
    uint32_t copies_lost;   /* slots that it no longer owns */
};

struct plan {
    uint64_t epoch_from;
    uint64_t epoch_to;
    struct plan_node *nodes; /* sorted by id */
    size_t node_count;

    uint32_t primaries_moved; /* slots whose primary changes */
    uint32_t primaries_least; /* the least possible: slots that leaving nodes lead, slots by which
                                 the other nodes' shares shrink, and slots that had no primary */
    uint32_t copies_moved;    /* (slot, new owner) pairs: each means that the slot's data is sent */
    double largest_from[COPIES_MAX]; /* [rank]: the most slots of a node, relative to its share */
    double largest_to[COPIES_MAX];   /* the same after the change */

    uint8_t primary_changes[SLOT_COUNT / 8]; /* bitmap: slot s is bit s % 8 of byte s / 8 */
    uint8_t owner_gains[SLOT_COUNT / 8]; /* bitmap: the slot gets an owner that it did not have */
};

/* Compares two sealed views. NULL without memory. */
struct plan *plan_create(const struct view *from, const struct view *to);
void plan_destroy(struct plan *plan); /* NULL is allowed */

/* Read the bitmaps of those names. */
bool plan_primary_changes(const struct plan *plan, uint16_t slot);
bool plan_owner_gains(const struct plan *plan, uint16_t slot);

#endif
