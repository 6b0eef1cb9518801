/*
 * Reserves memory for the large requests and effects that other nodes send: see memory/intake.h. A
 * large request comes in parts. The peer sends more parts only after FRAME_TAKEN, which this node
 * delays until there is memory; so the peer's other requests need not wait. Large effects are
 * slowed down simply by not reading them. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H
#define TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

/* Smaller messages need no reservation. Helpers may hold many of this size, and copies of them. */
#define PEER_INTAKE_MIN (512u * 1024)

struct bus_connection;

/* True if there is room for what is to be read next. Otherwise ask again at the next tick. */
bool peer_intake_may_read(struct bus_connection *bus) TORC_MUST_USE;
/* Releases the reservation, when nothing large is arriving any more or the connection ends. */
void peer_intake_end(struct bus_connection *bus);
/* A part of the request with that id has come. */
void peer_intake_note_part(struct bus_connection *bus, uint64_t id);
/* Acknowledges the parts received, if there is memory for more. Refuses a request that will never
 * fit. Call it after parts have arrived, and at each tick. */
void peer_intake_go_on(struct bus_connection *bus);
/* Sends FRAME_WORKING for the requests that wait for memory, so that the peer goes on waiting. */
void peer_intake_tell(struct bus_connection *bus);

#endif
