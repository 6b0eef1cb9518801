/*
 * Keeps a client from seeing values go back in time when a forwarded read is retried.
 *
 * A peer executes a client's reads of a slot in order, but the replies may arrive in another order:
 * a reply waits until the replicas have its values, a large reply travels in parts, and a reply for
 * which there was no memory never arrives. A read whose reply is lost is normally executed again.
 * If a later read of the slot has already been answered, the earlier read fails instead.
 *
 * `whole` is a request in a client's queue. `slot` is the slot of that request, or of one of its
 * parts. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_OVERTAKING_H
#define TORC_NODE_REQUESTS_MACHINE_OVERTAKING_H

#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

/* The slow path of overtaking_note_answer. */
void overtakers_add(const struct request *whole, uint16_t slot);

/* Call it when a peer has answered the request or a part, which no longer counts as in flight. The
 * reply can have passed another one only if some request for the slot is in flight or held. */
static inline void overtaking_note_answer(const struct request *whole, uint16_t slot)
{
    const struct worker *worker = whole->worker;
    if (worker_is_behind(worker, slot) || worker_has_held(worker, slot)) {
        overtakers_add(whole, slot);
    }
}

/* True if the request only reads, and a later read of the slot has been answered. */
bool read_is_overtaken(const struct request *whole, uint16_t slot);

/* Call it when the connection's queue is empty. */
static inline void overtakers_forget(struct overtakers *overtakers)
{
    if (TORC_UNLIKELY(overtakers->by_slot != NULL)) {
        free(overtakers->by_slot);
        overtakers->by_slot = NULL;
    }
}

#endif
