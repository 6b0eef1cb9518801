/*
 * *Local* commands in MULTI: those that concern the client, its node or the cluster instead of
 * keys, such as INFO and CONFIG SET. Many of them could not be undone if the transaction restarted.
 * So the batch carries a torc.placeholder for each, and the client's node executes them after the
 * commit: see requests/client/late_commands.h.
 */
#ifndef TORC_NODE_TRANSACTIONS_MULTI_LOCAL_COMMANDS_H
#define TORC_NODE_TRANSACTIONS_MULTI_LOCAL_COMMANDS_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct command_table;
struct transaction;

/* The error if the command cannot be queued next in this transaction; otherwise NULL. */
const char *local_commands_fault(const struct transaction *transaction,
                                 const struct command *command);
/* True if the command, queued next, would be a local command. */
bool local_commands_include(const struct transaction *transaction, const struct command *command);
/* Adds a local command to transaction->local. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Call it before queueing a command that is not local: records whether the command publishes a
 * message. 0 or TORC_ENOMEM. */
int local_commands_note(struct transaction *transaction, const struct command *command,
                        const struct bytes *argv) TORC_MUST_USE;

#endif
