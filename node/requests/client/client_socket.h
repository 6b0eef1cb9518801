/*
 * Receives a client's requests and sends its replies. Stops reading while too much is outstanding
 * or unread. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_CLIENT_SOCKET_H
#define TORC_NODE_REQUESTS_CLIENT_CLIENT_SOCKET_H

#include "node/requests/machine/connection.h"

#include <stdbool.h>

struct tunnel;

/* Takes over the socket and its tunnel (NULL = none), and closes them on failure. */
void connection_open(struct worker *worker, int fd, enum listener_kind kind, struct tunnel *tunnel);
/* The same for a client that the caller has counted in node->reserved_clients; the connection takes
 * over that count. `received` is plain text that was read already, and is borrowed until return. */
void connection_open_reserved(struct worker *worker, int fd, enum listener_kind kind,
                              struct tunnel *tunnel, struct bytes received);
/* Frees the connection. Requests that have begun finish without it, but see abandon.h. */
void connection_close(struct connection *connection);
/* Ends the wait of a blocking command if CLIENT UNBLOCK has asked for that. False if it has not. */
bool connection_end_waiting(struct connection *connection);
/* A socket that is not being read reports no reset, nor a failed TCP keepalive. So this asks the
 * sockets of the clients that have waited long, and abandons the reads of those that are gone.
 * A node that is out of service also disconnects its subscribers and blocked clients. */
void connections_tick(struct worker *worker, uint64_t now_ms);
/* Takes over the clients that other workers have given to this one: see client_move.h. */
void connections_collect_moved(struct worker *worker);

#endif
