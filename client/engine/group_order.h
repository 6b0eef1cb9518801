/*
 * Keeps the order of calls on a key that moves to another slot because a key group is added or
 * removed. Pending calls keep their old slot. Later calls go to another node, and could overtake
 * them. So new calls for the new slot wait until the pending calls have completed. This check runs
 * before read_order.h and slot_order.h, which assume that a key has one slot. Requires the handle's
 * lock.
 *
 * A script is held back in the same way until its thread's earlier SCRIPT LOAD or FUNCTION LOAD has
 * completed, since those commands have no slot.
 */
#ifndef TORC_CLIENT_ENGINE_GROUP_ORDER_H
#define TORC_CLIENT_ENGINE_GROUP_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct group_order {
    size_t awaited_count;           /* pending calls that `waiting` must not overtake */
    size_t load_count;              /* pending calls that load a script */
    struct call_list waiting;       /* CALL_BEHIND_MOVE */
    uint8_t fenced[SLOT_COUNT / 8]; /* a bit for each slot whose new calls wait */
};

/* Call this after the handle has adopted a view in which keys have other slots. */
void group_order_fence(struct torc *handle);
/* For a call whose route is known. True if the call was queued here to wait. */
bool group_order_defer(struct torc *handle, struct call *call);
/* To be called when a call is completed. */
void group_order_completed(struct torc *handle, struct call *call);
/* Dispatches the waiting calls once no awaited call is pending. */
void group_order_release(struct torc *handle);

#endif
