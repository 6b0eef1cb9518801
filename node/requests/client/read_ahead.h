/*
 * Many clients write a whole pipeline before they read any reply. The node stops executing for a
 * client with too many unread replies (replies/unread.h). If it also stopped reading, each side
 * would wait for the other for ever. So it reads ahead: the input is kept unparsed in the
 * transport, until the client begins to read.
 *
 * The input of a client has a limit of 1 GiB, and that of all clients together a quarter of
 * --memory. At the limit the node stops reading. If the client still reads nothing for 5 s, its
 * input is dropped, and it gets an error behind its replies. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_READ_AHEAD_H
#define TORC_NODE_REQUESTS_CLIENT_READ_AHEAD_H

#include <stdint.h>

struct connection;
struct worker;

/* Begins and ends reading ahead for the worker's clients. Call it after unread_tick. */
void read_ahead_tick(struct worker *worker, uint64_t now_ms);
/* Call it before the connection is closed. */
void read_ahead_forget(struct connection *connection);

#endif
