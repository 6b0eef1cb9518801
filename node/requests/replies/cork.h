/*
 * Sends the replies to a pipeline together, as a single server does. The replies to one read from a
 * client's socket come from several nodes, and each send costs as much as a dozen commands. So the
 * output is *corked* until the last of these replies is there, but only for about 10 ms.
 * One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_CORK_H
#define TORC_NODE_REQUESTS_REPLIES_CORK_H

#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"

#define CORK_BYTES_MAX (16u * 1024) /* so much is worth a send of its own */

/* True if the output must not be sent yet. */
static inline bool cork_holds(const struct connection *connection)
{
    return connection->first != NULL && !connection->cork.is_due && connection->blocked == NULL &&
           buf_size(&connection->out) < CORK_BYTES_MAX;
}

/* All requests of a read have begun. */
static inline void cork_note_input(struct connection *connection)
{
    if (connection->last != NULL) {
        connection->last->ends_input = true;
    } else {
        connection->cork.is_due = true;
    }
}

/* The request's reply has moved to the output. */
static inline void cork_note_reply(struct connection *connection, const struct request *request)
{
    connection->cork.is_due |= request->ends_input || connection->first == NULL;
}

/* The slow path of cork_note_sent. */
void cork_update_list(struct connection *connection);

/* Call it after each attempt to send. */
static inline void cork_note_sent(struct connection *connection)
{
    if (buf_size(&connection->out) == 0) {
        connection->cork.is_due = false;
    }
    if (connection->cork.previous != NULL || buf_size(&connection->out) > 0) {
        cork_update_list(connection);
    }
}

/* Has all corked output sent. */
void cork_tick(struct worker *worker, uint64_t now_ms);
/* Call it before the connection is freed. */
void cork_forget(struct connection *connection);

#endif
