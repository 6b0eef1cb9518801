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
/* Repeats the last acknowledgement if the node has become full since, or has room again. */
void stream_report_memory(struct bus_connection *bus);

#endif
