/*
 * Decides where the *last copies* of a leaving node go: the slots that no other node has in sync.
 * Pure; used by membership.h, and by the node that leaves.
 *
 * With persistence they stay in its files. Otherwise a ring change gives them to the other nodes.
 * But if their other owner is a bad node (set_aside.h), that node is let back and refilled first,
 * which needs no further memory anywhere. A refill over a bad link may never end. So after one
 * --leave-timeout the leaver is *overdue*, and the bad node is *bypassed*: the view takes it down,
 * and the slots move as if it were dead.
 */
#ifndef TORC_RING_LEAVERS_H
#define TORC_RING_LEAVERS_H

#include "ring/membership/membership.h"

/* True if the node must give up its share of the ring, so that its last copies move. */
bool leavers_must_move_slots(const struct view *view, size_t index);
/* True if some leaving node has last copies, and no files keep them. */
bool leavers_have_last_copies(const struct view *view);
/* True if this bad node, which is not up, must be down so that an overdue leaver need not wait for
 * it. False if the healthy nodes lack the memory for the keys that are kept. */
bool leavers_bypass(const struct membership_input *input, size_t index);

/* True if a bad node may be the reason why this leaver cannot hand its last copies over. */
bool leavers_wait_for_bad_node(const struct view *view, size_t index);
/* The slots whose newest writes only this node has, or had when it went down. 0 with persistence.
 */
uint32_t leavers_count_last_copies(const struct view *view, size_t index);
/* As leavers_count_last_copies, with the slots that it leads whose other owners are leaving too. */
uint32_t leavers_count_lost_slots(const struct view *view, size_t index);

#endif
