/*
 * Applies a peer's replication stream to the copies on this node.
 */
#ifndef TORC_NODE_REPLICAS_STREAM_RECEIVER_H
#define TORC_NODE_REPLICAS_STREAM_RECEIVER_H

#include "node/bus/bus_connection.h"

#include <stdbool.h>

/* Applies the complete operations at the front of the connection's input, and consumes them. It
 * stops early, and sets bus->held, at an operation that needs a view which this node does not have
 * yet. *broken: the connection must be closed, because the peer has sent invalid data or a newer
 * connection has replaced this one. */
void stream_receive(struct bus_connection *bus, bool *broken);
/* Call it regularly. Repeats the last acknowledgement if the node's memory has become full since,
 * or has room again. */
void stream_receiver_tick(struct bus_connection *bus);

/* With --persist always, only what is synced is acknowledged. Call this after a sync. */
void streams_follow_disk(struct worker *worker);
/* False while part of the received stream is not synced to disk. The stream must not resume then,
 * because the welcome would acknowledge all of it. */
bool stream_may_resume(const struct bus_connection *bus);

#endif
