/*
 * The nodes on which a view's current ring and target ring place a slot. These are the nodes of
 * placement.h, with one exception: a ring change can go on without a lost node ("left out"), and
 * other nodes then stand in for it. Pure; used by view.c.
 *
 * A stand-in is treated like any new owner: it first receives a copy of the slot, and then the slot
 * moves. When a node is left out, no stand-in has a copy of its slots yet. So each of these slots
 * gets a gap: it has one owner fewer until it moves.
 */
#ifndef TORC_RING_VIEW_PLACES_H
#define TORC_RING_VIEW_PLACES_H

#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct places_ring {
    const struct placement *placement;
    bool target;
};

struct places_ring places_current_ring(const struct view *view);
struct places_ring places_target_ring(const struct view *view);
/* The ring that places the slot now. */
struct places_ring places_ring_of(const struct view *view, uint16_t slot);

/* Writes where the ring places the slot, whatever becomes of the nodes, and returns how many. */
size_t places_of_ring(struct places_ring ring, uint16_t slot, uint16_t out[COPIES_MAX]);
/* Like places_of_ring, but with stand-ins, and without nodes that are given up. If no node would
 * remain, the slot gets one stand-in. */
size_t places_list(const struct view *view, struct places_ring ring, uint16_t slot,
                   uint16_t out[COPIES_MAX]);

/* Sets the slot's gaps, 0 .. 3: the number of its left-out nodes that have no stand-in yet. */
void places_set_gaps(struct view *view, uint16_t slot, unsigned gaps);
/* Clears all gaps if no node is left out. */
void places_forget_gaps(struct view *view);

/* True if one of the nodes that are to have the slot, by the target ring, is missing. */
bool places_await_missing(const struct view *view, uint16_t slot);
/* Leaves out all nodes that are missing and have a share. `next` is an unsealed clone of the sealed
 * `view`, and has the same nodes, rings and moved bits. True if that changed anything. Changes
 * nothing if a slot would lose acknowledged writes by it. */
bool places_leave_out_missing(struct view *next, const struct view *view);
/* Keeps those of the nodes that are syncing, and returns how many. */
size_t places_keep_syncing(const struct view *view, uint16_t *nodes, size_t count);

#endif
