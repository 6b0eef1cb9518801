/*
 * Runs the quorum: passes its messages in and out, writes to disk what must be there, installs the
 * views that it decides, and reports this node's state. Control thread, unless it says otherwise.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_QUORUM_DRIVER_H
#define TORC_NODE_CONTROL_VIEWS_QUORUM_DRIVER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stdint.h>

struct control;

/* Starts with that view, and with the promises made before a restart. TORC_E..., logged. */
int quorum_driver_start(struct control *control, const struct view *view,
                        struct bytes durable) TORC_MUST_USE;
/* Handles a message that came as a datagram. */
void quorum_driver_receive(struct control *control, struct bytes message);
/* Handles a view that came from another node. */
void quorum_driver_offer(struct control *control, const struct view *view);
/* Does what is due. Call it at every tick. */
void quorum_driver_tick(struct control *control);
/* When the node ends: frees the quorum and the messages for it. */
void quorum_driver_stop(struct control *control);
/* Tells the voters that this node has stopped serving. */
void quorum_driver_leave(struct control *control);

/* Any thread. Queues a message of the quorum that came over the bus. TORC_ENOMEM,
 * TORC_EOVERLOAD. */
int quorum_driver_post(struct control *control, struct bytes message) TORC_MUST_USE;

#endif
