/*
 * From an accepted socket to a client or a peer. A socket that needs a TLS handshake visits a
 * handshaker's thread first, and then returns to its worker. The worker's thread, unless noted.
 */
#ifndef TORC_NODE_REQUESTS_ADMISSION_H
#define TORC_NODE_REQUESTS_ADMISSION_H

#include "node/bus/bus_frame.h"
#include "node/core/worker.h"

struct peer;

/* Main thread, before the workers run. Starts the handshakers that the options call for. 0, or
 * TORC_EIO after logging. */
int admission_start(struct node *node) TORC_MUST_USE;
/* Main thread, after the workers have stopped. Closes the sockets that are not admitted yet. */
void admission_stop(struct node *node);

/* Takes over a socket that the listener has accepted. */
void admission_begin(struct listener *listener, int fd);
/* Hands the socket of a peer that wants a trunk to a worker, with its codec; that may be NULL. */
void admission_pass_trunk(struct worker *to, struct peer *peer, const struct hello *hello, int fd,
                          struct transport_codec *codec);
/* Admits the sockets that other threads have handed over. */
void admission_collect(struct worker *worker);
/* Call it with a client's first bytes. A node with --join uses the cluster secret on plain ports
 * too. True if this may be one: the connection is then freed, and a handshaker has the socket. */
bool admission_divert(struct connection *connection, struct bytes first) TORC_MUST_USE;

#endif
