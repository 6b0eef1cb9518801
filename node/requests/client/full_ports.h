/*
 * What becomes of a connection beyond --clients-max. A few places are reserved for other nodes and
 * for torc-ring, which name themselves in their first command (base/own_clients.h). Until then a
 * connection is a *candidate*, which has no session. The name grants a place, and no right.
 *
 *      full_ports_take ─► candidate ─┬─► a client in a reserved place ─► closed when it is idle
 *                                    ├─► a handshaker, if it offers the cluster secret
 *                                    └─► refused: other bytes, too late, or no place is free
 *
 * One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_FULL_PORTS_H
#define TORC_NODE_REQUESTS_CLIENT_FULL_PORTS_H

#include <stdint.h>

struct arrival;
struct worker;

/* Takes over the socket and the tunnel of a client for which --clients-max has no room. Not from a
 * callback of a transport. */
void full_ports_take(struct worker *worker, const struct arrival *arrival);
/* Refuses the candidates whose time is up. Call it often while the worker has some. */
void full_ports_tick(struct worker *worker, uint64_t now_ms);
/* Closes idle clients in reserved places. It may visit every connection of the worker. */
void full_ports_close_idle(struct worker *worker, uint64_t now_ms);
/* Refuses all candidates. The main thread may call it after the worker has stopped. */
void full_ports_stop(struct worker *worker);

#endif
