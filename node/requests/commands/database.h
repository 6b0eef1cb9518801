/*
 * Numbers of databases in commands: SELECT, MOVE, COPY and SWAPDB. Clients of the direct port know
 * one database, as in Redis Cluster.
 */
#ifndef TORC_NODE_REQUESTS_COMMANDS_DATABASE_H
#define TORC_NODE_REQUESTS_COMMANDS_DATABASE_H

#include "base/attributes.h"
#include "node/commands/call.h"

#include <stdbool.h>
#include <stddef.h>

/* True if the client knows only database 0. */
bool database_is_only(const struct call *call);
/* Reads a database number from an argument. `refusal` is the error for any number but 0 on the
 * direct port. False after an error reply. */
bool database_read(struct call *call, size_t index, const char *refusal,
                   unsigned *out) TORC_MUST_USE;
/* Switches the rest of the call to another database of its slot. To switch back, restore
 * call->keys. False after it has replied that there is no memory. */
bool database_enter(struct call *call, unsigned database) TORC_MUST_USE;

#endif
