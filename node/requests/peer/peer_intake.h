/*
 * Room for large requests and effects that other nodes send: see memory/intake.h. A large request
 * comes in parts. The peer sends further ones only when it is told that some were taken, which
 * waits for room; so what else it sends need not wait. Large effects come only as fast as they are
 * read. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H
#define TORC_NODE_REQUESTS_PEER_PEER_INTAKE_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

/* Smaller messages are not reserved. Many of this size may be at helpers, with their copies. */
#define PEER_INTAKE_MIN (512u * 1024)

struct bus_connection;
struct request;

/* True if there is room for what is to be read next. Otherwise ask again at the next tick. */
bool peer_intake_may_read(struct bus_connection *bus) TORC_MUST_USE;
/* Nothing large is arriving any more, or the connection ends. */
void peer_intake_end(struct bus_connection *bus);
/* A part of the request with that id has come. */
void peer_intake_note_part(struct bus_connection *bus, uint64_t id);
/* Tells the peer of the parts that were taken, if there is room for more; refuses a request for
 * which there will be none. Call it after parts have come, and at each tick. */
void peer_intake_go_on(struct bus_connection *bus);
/* Tells the peer that the requests which wait for room take long. */
void peer_intake_tell(struct bus_connection *bus);

#endif
