/*
 * A client *gives up* if it is still connected when a write has waited for 0.2 s, and then hangs
 * up. It may go on at another node, where the waiting write would later overwrite newer ones. So
 * the client is treated as a killed one: all its waiting commands are withdrawn (abandon.h), and
 * its connection is closed.
 *
 *      a write waits ──── 0.2 s ────► seen connected ──► hangs up ──► has given up
 *            └──► hangs up earlier: the client has never meant to wait, so all is executed
 *
 * All is also executed if the client wants no reply to a waiting write, or if the waiting writes
 * only delete keys: a dropped invalidation would leave a stale value.
 *
 * The node cannot always read a waiting client, so it asks the socket for its state. The times are
 * the node's own. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_GIVING_UP_H
#define TORC_NODE_REQUESTS_MACHINE_GIVING_UP_H

#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"

#define GIVING_UP_WAIT_MS 200

/* The slow path of giving_up_note. */
void giving_up_note_wait(struct connection *connection);

/* Call it after each round in which the client's commands may have begun or ceased to wait. */
static inline void giving_up_note(struct connection *connection)
{
    if ((connection->unfinished != NULL && !connection->wait.is_listed) ||
        TORC_UNLIKELY(connection->stalled || connection->wait.input_since_ms != 0)) {
        giving_up_note_wait(connection);
    }
}

/* The client leaves its worker. */
void giving_up_forget(struct connection *connection);
/* Asks the sockets of the clients that have waited for long. Call it regularly. */
void giving_up_tick(struct worker *worker, uint64_t now_ms);

/* If the client has given up, withdraws its commands, and sets wait.has_given_up. The connection is
 * closed at the end of the round. Frees no request, so a step of one may call it. */
void giving_up_look(struct connection *connection);

/* True if the client was seen connected after it had waited for long since that time. */
static inline bool giving_up_has_waited(const struct connection *connection, uint64_t since_ms)
{
    return connection->wait.connected_ms >= since_ms + GIVING_UP_WAIT_MS;
}

/* The slow path of giving_up_is_possible. */
bool giving_up_waits_long(const struct connection *connection);

/* True if the client would give up by hanging up now. Then read its socket if you can: a write at
 * another node, or in a transaction, goes on without a look. */
static inline bool giving_up_is_possible(const struct connection *connection)
{
    return TORC_UNLIKELY(connection->wait.connected_ms != 0) && giving_up_waits_long(connection);
}

/* Call it just before a request of the client's queue, or a part of it, goes on. */
static inline void giving_up_look_before(const struct request *whole)
{
    struct connection *connection = whole->connection;
    if (connection != NULL && TORC_UNLIKELY(giving_up_has_waited(connection, whole->began_ms))) {
        giving_up_look(connection);
    }
}

/* Call it just before commands that have waited in the client's input get their turn. */
static inline void giving_up_look_before_input(struct connection *connection)
{
    const uint64_t since_ms = connection->wait.input_since_ms;
    if (since_ms != 0 && TORC_UNLIKELY(giving_up_has_waited(connection, since_ms))) {
        giving_up_look(connection);
    }
}

#endif
