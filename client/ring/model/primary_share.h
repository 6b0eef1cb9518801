/*
 * A node divides its memory between its primary slots and its other slots, by their number. Kept
 * keys beyond the share of the primary slots get OOM, although the node has room for them as a
 * replica. This is the rule of write_limit in node/core/budget.c, for torc-ring's plans. Pure.
 */
#ifndef TORC_CLIENT_RING_PRIMARY_SHARE_H
#define TORC_CLIENT_RING_PRIMARY_SHARE_H

#include <stdbool.h>
#include <stdint.h>

/* One node in one ring. */
struct primary_share {
    uint32_t slots, primary_slots;
    uint32_t primary_groups; /* primary slots that have a key group */
    bool has_flash;
    bool never_evicts;
};

/* The part of the node's room that the kept keys of its primary slots may fill; above 0. It is 1 if
 * only the room for all slots limits them. */
static inline double primary_share_part(const struct primary_share *share)
{
    const bool borrows = share->has_flash || (share->never_evicts && share->primary_groups == 0);
    return borrows || share->primary_slots == 0 ? 1 : (double)share->primary_slots / share->slots;
}

#endif
