/*
 * Runs a command on all keys or on all nodes (KEYS, DBSIZE, FLUSHALL) inside a transaction over
 * several slots. Each node is sent
 *
 *      torc.txn.visit <epoch and head> command argument ...
 *
 * and executes the command without locking any slot for the transaction; what the command sees is
 * described in requests/execute/slot_visit.h. FLUSHDB and FLUSHALL first use such a request to find
 * the slots that have keys. Then they empty each of these slots in an ordinary step, which can be
 * undone.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_ALL_NODES_H
#define TORC_NODE_TRANSACTIONS_PLAN_ALL_NODES_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>

struct command;
struct command_table;
struct plan;

/* True for FLUSHDB and FLUSHALL. */
bool command_flushes(const struct command *command);
/* Adds a step for each slot that the flush must empty. `slots` is the nodes' reply to the flush
 * command: an array with one key of each such slot. 0 or TORC_ENOMEM. */
int flush_add_steps(struct plan *plan, const struct command_table *commands,
                    const struct command *command, struct bytes slots) TORC_MUST_USE;

#endif
