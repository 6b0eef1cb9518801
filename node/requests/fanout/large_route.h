/*
 * A request with very many arguments. Looking at each of them would stall the
 * worker. So a helper finds the slots of its keys, and writes what is sent there. The client's next
 * requests wait. It is too late for a redirect then, so the direct port forwards it too.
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

/* True if the request under way is to take this way. `count`: of its arguments that need work. */
bool large_route_is_due(const struct worker *worker, size_t count);
/* Queues a request that has no text yet, and starts it later. Its text is `rewrite`, or
 * else the client's large request. Takes all three over, and the worker's arguments. False: there
 * is no memory, and nothing was taken. */
bool large_route_begin(struct connection *connection, struct request *request,
                       struct rewrite *rewrite) TORC_MUST_USE;

/* The command that executes this one on keys of several slots: see transactions/coordinator.h. */
struct bytes together_name(const struct command *command);

#endif
