/*
 * The commands of a transaction that are not about keys, but about the client, its node or the
 * cluster, such as INFO and CONFIG SET. Many could not be undone if the transaction began again. So
 * the batch has torc.placeholder for each, and they follow once it has committed: see
 * requests/client/late_commands.h.
 */
#ifndef TORC_NODE_TRANSACTIONS_LOCAL_COMMANDS_H
#define TORC_NODE_TRANSACTIONS_LOCAL_COMMANDS_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct command_table;
struct transaction;

/* Why the command cannot be the transaction's next one; NULL if it can. */
const char *local_commands_fault(const struct transaction *transaction,
                                 const struct command *command);
/* True if the command is one of them as the transaction's next one. */
bool local_commands_include(const struct transaction *transaction, const struct command *command);
/* Adds one to transaction->local. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Before another command is queued: notes it if it publishes. 0 or TORC_ENOMEM. */
int local_commands_note(struct transaction *transaction, const struct command *command,
                        const struct bytes *argv) TORC_MUST_USE;

#endif
