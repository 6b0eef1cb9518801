/*
 * Finds the members of the view again that are not at their last addresses: by the names that they
 * announce, and by asking the nodes of --join who they are. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_FIND_MEMBERS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_FIND_MEMBERS_H

#include "base/attributes.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control;

/* TORC_ENOMEM, logged. */
int find_members_start(struct control *control) TORC_MUST_USE;
void find_members_stop(struct control *control);
/* Sets the peers' addresses, and has gossip look for those of the view that it does not know. Call
 * it for each new view, and then from time to time. */
void find_members_of(struct control *control, const struct view *view);
/* True if this node has no lease, and has not heard any other node of the view. */
bool find_members_is_alone(struct control *control);
/* Asks the nodes of --join while this node misses members. */
void find_members_tick(struct control *control, uint64_t now_ms);

#endif
