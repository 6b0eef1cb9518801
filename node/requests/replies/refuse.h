/*
 * The one way to refuse a client's request before it is executed. A refusal aborts the client's
 * transaction, is counted, and becomes the reply. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_REFUSE_H
#define TORC_NODE_REQUESTS_REPLIES_REFUSE_H

#include "node/requests/machine/connection.h"
#include "node/resp/reply.h"

/* The writer for a reply that is given without executing the request. Call refuse or
 * take_early_reply afterwards. */
static inline struct reply_writer early_reply_writer(const struct connection *connection)
{
    return (struct reply_writer){.out = &connection->worker->early_reply,
                                 .protocol = connection->session.protocol};
}

/* Moves the early reply to `out`; NULL: the client wants no reply. */
void take_early_reply(struct worker *worker, struct buf *out);

/* As take_early_reply, for an error: also counts it, and aborts the client's transaction. `command`
 * is NULL if it is not known. */
void refuse(struct connection *connection, const struct command *command, struct buf *out);
void refuse_with(struct connection *connection, const struct command *command, struct buf *out,
                 const char *error);

/* For input that is not a valid request. Nothing after it is executed, and the connection
 * closes. */
void refuse_input(struct connection *connection, const char *error);

#endif
