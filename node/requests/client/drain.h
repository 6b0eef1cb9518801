/*
 * Ends a worker's client connections at the end of an orderly stop, so that each write is either
 * answered or not executed. Otherwise clients that retry after a lost connection would apply a
 * write twice. Each connection is closed as after QUIT: no further request begins, and the requests
 * under way are answered. A client that was put off under overload first gets its turn.
 * control/membership/leave.h decides when, and how long the node waits. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_DRAIN_H
#define TORC_NODE_REQUESTS_CLIENT_DRAIN_H

struct worker;

/* Call it regularly once node->draining is set. Reports the progress in worker->drained. */
void drain_clients(struct worker *worker);

#endif
