/*
 * Keeps the order of calls on a key that changes its slot, because a key group is added or removed.
 * Calls that are under way keep their old slot. Later calls go to another node, and could overtake
 * them. So later calls of the new slot wait until those have ended. This comes before read_order.h
 * and slot_order.h, which know only one slot for a key. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_GROUP_ORDER_H
#define TORC_CLIENT_ENGINE_GROUP_ORDER_H

#include "client/engine/call.h"

#include <stdbool.h>

struct group_order {
    size_t moved_count;             /* calls that are under way with the old slot of their keys */
    struct call_list waiting;       /* CALL_BEHIND_MOVE */
    uint8_t fenced[SLOT_COUNT / 8]; /* a bit for each slot whose new calls wait */
};

/* The handle has a new view, in which keys have other slots. */
void group_order_fence(struct torc *handle);
/* For a call whose route is known. True: it waits here. */
bool group_order_defer(struct torc *handle, struct call *call);
/* To be called when a call is completed. */
void group_order_completed(struct torc *handle, const struct call *call);
/* Dispatches the waiting calls, if their turn has come. */
void group_order_release(struct torc *handle);

#endif
