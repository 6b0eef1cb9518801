/*
 * Decides which transactions are refused when a node is *full*: it is at its --memory, and may
 * evict nothing. The rules are those of Redis over `maxmemory`.
 *
 * - A command with COMMAND_DENYOOM is refused, and so is a whole MULTI that contains one.
 * - A script with a `#!lua` line, or a function, counts as such a command, unless it has the flag
 *   `allow-oom` or `no-writes`.
 * - Any other script runs. Until its first write, it gets OOM from each command with
 *   COMMAND_DENYOOM: see scripts/called_script.c.
 *
 * With ADMITS_EVICTABLE, these rules hold only for commands that write kept keys.
 *
 * The coordinator of a transaction over several slots knows only whether its own node is full. Any
 * other full node refuses each step that adds data. The coordinator then undoes the transaction,
 * and applies the rules to the client's request. If they accept the request, it runs again with
 * plan_origin.is_full set. Its steps are then sent as plain writes, which no node refuses.
 *
 * Any thread.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_FULL_NODE_H
#define TORC_NODE_TRANSACTIONS_BATCH_FULL_NODE_H

#include "base/bytes.h"
#include "node/commands/call.h"

#include <stdbool.h>

/* True if a full node refuses the whole request, which is a command or a batch (batch.h). False for
 * a script outside of a batch, which replies OOM itself. */
bool full_node_refuses(struct worker *thread, enum admission admission, unsigned database,
                       const struct bytes *argv, size_t argc);
/* The same rules for a tenant at its limit: see tenancy_refusal. Each node knows the tenants'
 * sizes, so the coordinator decides alone, and no step is refused. */
const char *full_tenant_refusal(struct worker *thread, unsigned database, const struct bytes *argv,
                                size_t argc);

#endif
