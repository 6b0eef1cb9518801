/*
 * Numbers clients, so that a request may pass waiting requests of other clients, but never those of
 * its own client: see admit.h. One thread: the worker.
 *
 * A worker gives each of its connections a number that fits into the id of a frame. Connections
 * share a number only if the numbers run out; they then wait for each other. The number 0 is for
 * requests that the node makes itself.
 */
#ifndef TORC_NODE_REQUESTS_PEER_CLIENT_NUMBERS_H
#define TORC_NODE_REQUESTS_PEER_CLIENT_NUMBERS_H

#include "node/core/worker.h"

#include <stdint.h>

uint16_t client_number_take(struct client_numbers *numbers);
void client_number_give_back(struct client_numbers *numbers, uint16_t number);

/* The value of request->client for a peer's client. `bus_number` identifies the peer's
 * connection. */
static inline uint32_t client_of_peer(uint64_t bus_number, uint16_t number)
{
    return (uint32_t)bus_number * CLIENT_NUMBERS + number;
}

#endif
