/*
 * MOVED: sends a client of the direct port to the node that leads the slot.
 *
 * The client sends a redirected command again, so that command must not be passed by a later one
 * for its slot. So the reply depends only on the slot, never on why a command has to wait: an old
 * primary executes or forwards every command until it has stopped, and then redirects every one.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_REDIRECT_H
#define TORC_NODE_REQUESTS_MACHINE_REDIRECT_H

#include "node/resp/reply.h"

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Replies with MOVED, or with an error if no owner of the slot is up. Returns false without a reply
 * if this node still leads the slot or is about to, or if the new primary may not know yet that it
 * leads. */
bool redirect_moved(struct worker *worker, uint16_t slot, bool tls, struct reply_writer *writer);

#endif
