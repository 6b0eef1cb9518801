/*
 * Turns an accepted socket into a connection of a client or a peer. A socket that needs a TLS
 * handshake first goes to a handshaker thread, and then returns to its worker. Functions run on the
 * worker's thread, unless noted.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_ACCEPTED_SOCKET_H
#define TORC_NODE_REQUESTS_CLIENT_ACCEPTED_SOCKET_H

#include "node/core/worker.h"

/* Main thread, before the workers run. Starts the handshakers that the options call for. 0, or
 * TORC_EIO after logging. */
int accepted_socket_start(struct node *node) TORC_MUST_USE;
/* Main thread, after the workers have stopped. Closes the sockets that are not admitted yet. */
void accepted_socket_stop(struct node *node);

/* Takes over a socket that the listener has accepted. */
void accepted_socket_begin(struct listener *listener, int fd);
/* Admits the sockets that other threads have handed over. */
void accepted_socket_collect(struct worker *worker);

#endif
