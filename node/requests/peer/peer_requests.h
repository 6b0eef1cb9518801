/* Serves the requests that come over a peer's connection. One thread: the worker that accepted the
 * connection. */
#ifndef TORC_NODE_REQUESTS_PEER_PEER_REQUESTS_H
#define TORC_NODE_REQUESTS_PEER_PEER_REQUESTS_H

#include "node/bus/bus_connection.h"
#include "node/bus/bus_frame.h"

/* Takes a frame after the greeting; it is borrowed until return. False: it is invalid. */
bool peer_requests_take(struct bus_connection *bus, const struct frame *frame);
/* A delayed write may have been made elsewhere while this node was out. If its slot has lost all
 * copies since, no outcome says so. The connection must end; the peer repeats what it still wants.
 */
bool peer_requests_may_be_stale(const struct bus_connection *bus);

#endif
