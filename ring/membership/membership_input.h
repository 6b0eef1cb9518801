/* Looks things up in what a voter knows of the members. Pure. */
#ifndef TORC_RING_MEMBERSHIP_INPUT_H
#define TORC_RING_MEMBERSHIP_INPUT_H

#include "ring/membership/membership.h"

/* NULL if gossip does not know the member, or it is gone. */
const struct member_fact *membership_fact(const struct membership_input *input,
                                          const struct node_id *id);
/* Of the very run of the node that the view speaks of, also if it is gone; NULL = not known. A run
 * does not change its software, so it can always read the level that a fact has named. */
const struct member_fact *membership_fact_of_run(const struct membership_input *input,
                                                 const struct view_node *node);
/* True if a view may have such a node. */
bool member_fact_is_valid(const struct member_fact *fact);
/* True if all nodes that are up have carried out the present view. */
bool membership_is_settled(const struct membership_input *input);
/* Completes the target ring of `next`. True if the change may begin: see target_ring.h. */
bool membership_complete_ring(const struct membership_input *input, struct view *next);

#endif
