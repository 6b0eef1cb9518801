/*
 * Keeps reads inside a zone. With --replica-reads yes, a node without a copy sends a read to a
 * replica in its own zone instead of a primary in another: a *zone read*. The replica answers at
 * once, as it would for its own clients (execute/replica_read.h), or refuses. After a refusal the
 * read goes to the primary, which then allows that replica to answer the next ones.
 *
 * Two nodes cannot keep the order of one connection's requests. So a zone read is the only request
 * that its connection has under way in its slot: earlier ones keep it from being a zone read, and
 * later ones are held until it is back. See docs/internals/proof.md.
 *
 * `whole` is a request in a client's queue, or another request, which is never a zone read. `slot`
 * is its slot, or that of one of its parts. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ZONE_READ_H
#define TORC_NODE_REQUESTS_MACHINE_ZONE_READ_H

#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stdint.h>

/* Call it when the slot's route has got its primary. */
void zone_read_learn_route(struct worker *worker, uint16_t slot);

/* The peer to which the command may go as a zone read. PEER_NONE: it goes to the primary. */
uint16_t zone_read_find_replica(const struct request *whole, const struct command *command,
                                uint16_t slot);
/* A request or a part was sent as a zone read. */
void zone_read_begin(const struct request *whole);
/* For request_end_zone_read. True if the connection has no other one under way. */
bool zone_read_end(const struct request *whole);

/* The slow path of zone_read_holds. */
bool zone_read_may_be_ahead(const struct request *whole, uint16_t slot);

/* True if the request must wait for an earlier zone read of its connection. */
static inline bool zone_read_holds(const struct request *whole, uint16_t slot)
{
    return TORC_UNLIKELY(whole->worker->knows_zone_replicas) && zone_read_may_be_ahead(whole, slot);
}

/* True if the peer has left requests unanswered for so long that reads should ask the primary. */
bool zone_replica_is_silent(const struct worker *worker, uint16_t peer);
/* Keeps reads away from such peers for a while. True if there are any: the caller then gives up
 * misplaced requests. */
bool zone_avoid_silent_replicas(struct worker *worker);

#endif
