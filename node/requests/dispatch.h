/*
 * Decides what happens to a client's request: it is refused, executed here, sent to the slot's
 * leader, answered with MOVED, or split over several nodes.
 */
#ifndef TORC_NODE_REQUESTS_DISPATCH_H
#define TORC_NODE_REQUESTS_DISPATCH_H

#include "node/commands/command.h"
#include "node/resp/request.h"

#include <stdbool.h>
#include <stdint.h>

struct connection;
struct worker;

/* A request of the present batch, and what is known about it before it is executed. */
struct prepared {
    struct request request;
    const struct command *command; /* NULL = unknown command */
    const struct bytes *argv;
    uint64_t hash; /* of the first key */
    uint16_t slot; /* of the first key; FRAME_NO_SLOT without keys */
    bool named;    /* it came inside a TORC.ONCE, whose arguments precede argv: see named_write.h */
};

/* True if the command exists and may have so many arguments. */
bool prepared_is_lawful(const struct prepared *prepared);

/* Finds the command and the slot. */
void dispatch_prepare(struct worker *worker, struct prepared *prepared);
/* Executes or forwards the request. Replies go to the worker's chunk or to the connection's
 * queue. */
void dispatch(struct connection *connection, const struct prepared *prepared);
/* Every refusal of a client's request ends here: it is counted, and aborts the client's
 * transaction. The caller replies with `error`. `command` is NULL if it is not known. */
void dispatch_refused(struct connection *connection, const struct command *command,
                      struct bytes error);

#endif
