/*
 * The commands of a transaction that are about the client or its node (SCOPE_NODE), such as INFO
 * and CLIENT SETNAME. The batch has a PING in place of each. If the batch was executed, the
 * client's worker executes them, and puts their replies in. They touch no key, so their order
 * against the other commands does not matter.
 *
 * A list has two RESP elements for each: its index in the batch, and its arguments.
 */
#ifndef TORC_NODE_TRANSACTIONS_LOCAL_COMMANDS_H
#define TORC_NODE_TRANSACTIONS_LOCAL_COMMANDS_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

struct argument_list;
struct command_table;
struct request;
struct transaction;

/* Adds one to transaction->local. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int local_commands_queue(struct transaction *transaction, const struct command_table *commands,
                         const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* True if the first command of the list has that index. */
bool local_commands_next_is(const struct buf *list, size_t index);
/* Consumes the first command of the list; `out` borrows from its memory. False without memory. */
bool local_commands_take(struct buf *list, struct argument_list *out) TORC_MUST_USE;
/* Executes and consumes the list. The request is a client's EXEC, and its reply an array. */
void local_commands_execute(struct request *request, struct buf *list);

#endif
