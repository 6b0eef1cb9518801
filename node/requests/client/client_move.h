/*
 * Moves clients from worker to worker, as core/balance.h orders. A client notices nothing: it keeps
 * its socket, session and codecs.
 *
 * A client moves only with nothing under way. To get there, the worker stops reading from it until
 * its requests have their replies. It stays while it watches, blocks or is in MULTI. A client that
 * others send messages to stays for good, since they find it by its worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_CLIENT_MOVE_H
#define TORC_NODE_REQUESTS_CLIENT_CLIENT_MOVE_H

#include "node/requests/machine/connection.h"

/* Put the connection on a worker's lists, and take it off. */
void client_join_worker(struct connection *connection, struct worker *worker);
void client_leave_worker(struct connection *connection);

/* The slow path of client_move_step. */
bool client_move_try(struct connection *connection);

/* Call it after each attempt to send. True: the connection belongs to another worker now: see
 * connections_collect_moved. */
static inline bool client_move_step(struct connection *connection)
{
    return TORC_UNLIKELY(
               connection->move.is_chosen ||
               atomic_load_explicit(&connection->worker->moves.order, memory_order_relaxed) != 0) &&
           client_move_try(connection);
}

/* True if the worker must not read from the client, so that its requests come to an end. */
static inline bool client_move_drains(const struct connection *connection)
{
    return TORC_UNLIKELY(connection->move.is_chosen) && connection->first != NULL;
}

#endif
