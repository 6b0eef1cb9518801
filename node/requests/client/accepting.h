/*
 * Accepts connections on a worker's listening sockets. While the worker is behind, it accepts
 * clients only as core/overload.h allows. Peers, the Sentinel port and the Unix socket are never
 * put off. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_ACCEPTING_H
#define TORC_NODE_REQUESTS_CLIENT_ACCEPTING_H

#include "node/core/worker.h"

/* The listener has its socket. */
void accepting_start(struct listener *listener);
/* Resumes accepting if the load allows that. Call it in each round while `puts_clients_off`. */
void accepting_resume(struct worker *worker);
void accepting_tick(struct worker *worker, uint64_t now_ms);

#endif
