/*
 * Closes a connection gracefully after a protocol error, after a QUIT with input behind it, or
 * when the node stops. The client may still be sending. If the node closed the socket at once, the
 * kernel would reset the connection, and the client would miss its last replies. So the node reads
 * on for a moment, and drops the input.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_LINGERING_CLOSE_H
#define TORC_NODE_REQUESTS_CLIENT_LINGERING_CLOSE_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Takes over the socket. All replies must have been sent. */
void lingering_close_begin(struct worker *worker, int fd);
/* Closes the sockets whose time is up. Call it regularly. */
void lingering_close_tick(struct worker *worker, uint64_t now_ms);
/* True if the clients' machines have acknowledged all output of the lingering sockets. */
bool lingering_close_has_delivered(const struct worker *worker);
/* Closes all lingering sockets of the worker. */
void lingering_close_all(struct worker *worker);

#endif
