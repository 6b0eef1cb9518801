/*
 * The receiving side of the bus: connections of peers, which carry requests or a replication
 * stream. One thread: the worker that accepted the connection.
 */
#ifndef TORC_NODE_REQUESTS_PEER_BUS_SERVER_H
#define TORC_NODE_REQUESTS_PEER_BUS_SERVER_H

#include "base/bytes.h"
#include "node/bus/bus_connection.h"
#include "node/bus/bus_frame.h"
#include "node/security/tunnel.h"

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Takes over a socket and its codec, which may be NULL. With `fd` -1, the codec is a trunk's
 * channel. */
void bus_connection_open(struct worker *worker, int fd, struct transport_codec *codec);
void bus_connection_close(struct bus_connection *bus);
/* Gives another slice of time to the peers whose requests wait: see `has_peer_input`. */
void bus_connections_go_on(struct worker *worker);
/* Continues the worker's streams that waited for a view, and closes connections of peers that never
 * sent a hello, or that came before the bus was closed. */
void bus_connections_tick(struct worker *worker, uint64_t now_ms);
/* Frees their empty buffers. */
void bus_connections_trim(struct worker *worker);

#endif
