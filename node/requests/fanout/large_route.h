/*
 * Routes a request with very many arguments on a helper thread, because looking at every argument
 * would stall the worker. The helper finds the slots of the keys, and writes the requests for those
 * slots. The client's next requests wait. By then it is too late for a MOVED redirect, so the
 * direct port forwards such a request too.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_LARGE_ROUTE_H
#define TORC_NODE_REQUESTS_FANOUT_LARGE_ROUTE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>

struct command;
struct connection;
struct rewrite;
struct request;
struct worker;

/* True if a helper should route the current request. `count`: how many of its arguments need
 * work. */
bool large_route_is_due(const struct worker *worker, size_t count);
/* Queues a request that has no text yet, and starts it later. Its text comes from `rewrite`, or
 * else from the client's large request. Takes over the request, the rewrite, the large request and
 * the worker's arguments. False: there is no memory, and nothing was taken. */
bool large_route_begin(struct connection *connection, struct request *request,
                       struct rewrite *rewrite) TORC_MUST_USE;

#endif
