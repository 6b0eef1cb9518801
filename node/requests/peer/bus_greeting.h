/* Checks the hello with which a peer opens a bus connection, and answers it. One thread: the
 * connection's worker. */
#ifndef TORC_NODE_REQUESTS_PEER_BUS_GREETING_H
#define TORC_NODE_REQUESTS_PEER_BUS_GREETING_H

#include "base/attributes.h"
#include "node/bus/bus_connection.h"
#include "node/bus/bus_frame.h"

#define BUS_NOT_TORC "this is not the bus protocol of Torc"

/* False: the peer was refused, or its socket has become a trunk. Close the connection then. */
bool bus_greeting_take(struct bus_connection *bus, const struct frame *frame) TORC_MUST_USE;
/* Tells the peer and the log why the connection is about to be closed. */
void bus_greeting_refuse(struct bus_connection *bus, const char *why);

#endif
