/*
 * Runs gossip: sends and receives its datagrams, acts on its events, and exchanges full states over
 * the bus. Control thread.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_GOSSIP_DRIVER_H
#define TORC_NODE_CONTROL_MEMBERSHIP_GOSSIP_DRIVER_H

#include "base/attributes.h"
#include "ring/view.h"

#include <stdint.h>

struct control;

/* Creates the node's gossip for the cluster of this view. TORC_E..., logged. */
int gossip_driver_start(struct control *control, const struct view *view) TORC_MUST_USE;
/* Reads the datagrams that have arrived, and acts on them. */
void gossip_driver_receive(struct control *control);
/* Does what is due, and sends what is queued. */
void gossip_driver_tick(struct control *control, uint64_t now_ms);
/* Exchanges full states with a random node. */
void gossip_driver_exchange(struct control *control);
/* Tells the others what this node now says about itself. */
void gossip_driver_publish(struct control *control);
/* Tells the others where this node's announced name leads, once that is known. Call it from time to
 * time. */
void gossip_driver_follow_name(struct control *control, uint64_t now_ms);
void gossip_driver_leave(struct control *control);

#endif
