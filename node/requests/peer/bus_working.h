/* Tells a peer which of its requests take long, so that it goes on waiting. One thread: the
 * connection's worker. */
#ifndef TORC_NODE_REQUESTS_PEER_BUS_WORKING_H
#define TORC_NODE_REQUESTS_PEER_BUS_WORKING_H

#include <stdint.h>

struct bus_connection;

/* Call it regularly. */
void bus_report_long_requests(struct bus_connection *bus, uint64_t now_ms);

#endif
