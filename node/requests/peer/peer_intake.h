/*
 * The admission points for peers and for replication streams: reserves memory for the large
 * requests and effects that other nodes send (core/ledger.h). A large request comes in parts. The
 * peer sends more parts only after FRAME_TAKEN, which this node delays until there is memory; so
 * the peer's other requests need not wait. A large effect waits simply by not being read. One
 * thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H
#define TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

/* Smaller messages need no reservation. Helpers may hold many of this size, and copies of them. */
#define PEER_INTAKE_MIN (512u * 1024)

struct bus_connection;

/* Call it before each read. False: reading is stopped until there is room. */
bool peer_intake_may_read(struct bus_connection *bus) TORC_MUST_USE;
/* Releases the reservation when the connection ends. */
void peer_intake_end(struct bus_connection *bus);
/* A part of the request with that id has come. */
void peer_intake_note_part(struct bus_connection *bus, uint64_t id);
/* Acknowledges the parts received, if there is memory for more. Refuses a request that will never
 * fit. Releases the reservation if nothing large is arriving. Call it when input was handled. */
void peer_intake_go_on(struct bus_connection *bus);
/* Sends FRAME_WORKING for the requests that wait for memory, so that the peer goes on waiting. */
void peer_intake_tell(struct bus_connection *bus);

#endif
