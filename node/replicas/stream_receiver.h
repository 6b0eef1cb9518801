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
/* Regularly. Repeats the last acknowledgement if the node has become full since, or has room again.
 */
void stream_receiver_tick(struct bus_connection *bus);

/* With --persist always, only what is synced is acknowledged. Call this after a sync. */
void streams_follow_disk(struct worker *worker);
/* A welcome acknowledges all that the stream has brought. False: not all of it is synced. */
bool stream_may_resume(const struct bus_connection *bus);

#endif
