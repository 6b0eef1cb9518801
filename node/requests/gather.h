/*
 * Commands over several slots or all nodes. They are split into parts, and the replies of the parts
 * are combined into one. Each part is an operation of its own, or is executed here at once.
 */
#ifndef TORC_NODE_REQUESTS_GATHER_H
#define TORC_NODE_REQUESTS_GATHER_H

#include "node/commands/command.h"
#include "node/requests/execute.h"

struct connection;
struct gather;
struct operation;

/* Splits the command by the slots of its keys (ROUTE_SPLIT_...). The reply comes through an
 * operation in the client's queue. */
void gather_keys(struct connection *connection, const struct execution *execution);
/* The same for very many keys, in two steps. A helper writes the parts, and sets place->gather;
 * false: there is no memory. Then the worker starts a few of them in each round of its loop. */
bool gather_split(struct operation *place, const struct bytes *argv, size_t argc) TORC_MUST_USE;
void gather_in_turns(struct gather *gather);
/* Sends the command to every node that is up (ROUTE_ALL_...). */
void gather_nodes(struct connection *connection, const struct execution *execution);

void gather_destroy(struct gather *gather);
/* Its operation in the client's queue. */
const struct operation *gather_place(const struct gather *gather);

#endif
