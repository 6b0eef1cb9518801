/*
 * Decides what happens to the slots of nodes that are down. Pure; used by membership.h and plan.h.
 *
 * A change of weights or copies never counts on a node that is down: it gives that node's slots to
 * live nodes. If a node goes down during a change, its slots move last, because it may be back by
 * then. If it is still down, other nodes stand in for it until the next change.
 *
 * A change of pins moves only a few slots, and so it takes no share. If one of its slots needs a
 * node that stays down, the pin of that slot turns back.
 *
 * While nothing else changes, rebuild.h decides for how long a node that is down keeps its slots.
 */
#ifndef TORC_RING_ABSENT_H
#define TORC_RING_ABSENT_H

#include "ring/membership/membership.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>

/* Takes the node out of the target ring. If the node comes back, it asks for its weight as a new
 * node does. */
void absent_lose_share(struct view_node *node);
/* If a change of weights or copies begins, takes all nodes that are down out of the target ring. */
void absent_lose_shares(struct view *next);
/* For a change that has just been finished: if nodes are down that have a share, begins another one
 * without them. */
void absent_leave_ring(struct view *next);

/* True if the ring change under way waits for the node in vain: it has been down for some leases,
 * and other nodes that are up hold everything that it held. So nothing is lost if it is marked as
 * lost, and slots may then move although it is to have a copy of them. */
bool absent_holds_up_change(const struct view *view, const struct member_state *state,
                            size_t index);

/* For a change of pins: each slot that has not moved, and needs a node that has been down for some
 * leases, gets its current pin in the target ring of `next`. True if that changes `next`. */
bool absent_turn_pins_back(const struct view *view, const struct member_state *states,
                           struct view *next);

/* True if every slot that has not moved yet waits for a lost node, and those nodes have had enough
 * time to come back. */
bool absent_hold_up_rest(const struct view *view, const struct member_state *states);

/* For how long the node has been down. An excluded node may have returned in between: that does not
 * count, unless it has gone down with a last copy. */
uint64_t absent_for_ms(const struct membership_input *input, size_t index);
/* True if that is at least --replace-after. */
bool absent_is_due_for_replacement(const struct membership_input *input, size_t index);
/* True if `node`, which has that index, was given up for that reason. */
bool absent_is_replaced(const struct membership_input *input, const struct view_node *node,
                        size_t index);

/* Grants PROPOSE_KEEP_OLDER: gives up the node if it is down, as CLUSTER FORGET does. But the view
 * also forgets when the lost nodes were last up, so the newest copies that are left count: see
 * view_last_holders. True if `next` has changed. */
bool absent_keep_older(struct view *next, const struct persistence_proposal *proposal);
/* True if the proposal asks for the other value of view.keeps_older, and the sealed view allows
 * that. */
bool absent_changes_rule(const struct view *view, const struct persistence_proposal *proposal);

/* True if the node has begun to remove itself, but no ring change takes its slots yet. With
 * persistence it waits while the other nodes would have to evict keys. So if such a node stops,
 * only the operator may give it up. */
bool absent_waits_to_be_drained(const struct view_node *node);

/* True if --replace-after must not give up the node. With persistence, a slot without a live owner
 * may need its data files, or it may wait to be drained. */
bool absent_needs_operator(const struct view *view, size_t index);

/* The node of the view that has the address of `joiner` and another id; NULL = none. One process
 * has an address at a time, so that node has ended. */
const struct view_node *absent_at_address(const struct view *view, const struct view_node *joiner);
/* True if another node runs at this node's address. */
bool absent_has_successor(const struct view *view, const struct view_node *node);
/* How many nodes the operator has to run: those that are not given up, and one for each address. */
size_t absent_count_to_run(const struct view *view);
/* True if the node is down and owns nothing, and another one that is not down has its address:
 * there is nothing left to remember of it. */
bool absent_is_superseded(const struct view *view, size_t index);

#endif
