/*
 * Clients whose request was refused for good, such as one that breaks the protocol. They may still
 * be sending it: if the node closed the connection at once, the system would reset it, and the
 * client would never read the error. So the node reads on for a moment, and drops what comes.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_LINGERING_CLOSE_H
#define TORC_NODE_REQUESTS_CLIENT_LINGERING_CLOSE_H

#include <stdint.h>

struct worker;

/* Takes the socket over. All replies were sent. */
void lingering_close_begin(struct worker *worker, int fd);
/* Regularly: closes those that have had their time. */
void lingering_close_tick(struct worker *worker, uint64_t now_ms);
/* Closes all. */
void lingering_close_all(struct worker *worker);

#endif
