/*
 * Commands on all keys, or on all nodes, as part of a transaction over several slots. Each node
 * gets its part as
 *
 *      torc.txn.visit <epoch and head> command argument ...
 *
 * and takes no slot for it: see requests/execute/slot_visit.h for what it sees. FLUSHDB and
 * FLUSHALL first ask in this way which slots have keys. Then they empty each of those in an
 * ordinary step, which can be undone.
 */
#ifndef TORC_NODE_TRANSACTIONS_ALL_NODES_H
#define TORC_NODE_TRANSACTIONS_ALL_NODES_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>

struct command;
struct command_table;
struct plan;

/* True for FLUSHDB and FLUSHALL. */
bool command_flushes(const struct command *command);
/* Adds the steps that empty the slots. `slots`: the nodes' reply to that command, an array with a
 * key of each slot. 0 or TORC_ENOMEM. */
int flush_add_steps(struct plan *plan, const struct command_table *commands,
                    const struct command *command, struct bytes slots) TORC_MUST_USE;

#endif
