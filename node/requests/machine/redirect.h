/*
 * MOVED: sends a client of the direct port to the node that leads the slot.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_REDIRECT_H
#define TORC_NODE_REQUESTS_MACHINE_REDIRECT_H

#include "node/resp/reply.h"

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Replies with MOVED, or with an error if no owner of the slot is up. Returns false without a reply
 * if this node is about to lead the slot itself, if the new primary may not know yet that it leads,
 * or if this worker's view is outdated. */
bool redirect_moved(struct worker *worker, uint16_t slot, bool tls, struct reply_writer *writer);

#endif
