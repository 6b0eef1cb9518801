/*
 * Blocked clients are served after a transaction. So in a merged transaction (merged_batch.h), one
 * member could remove a value that an earlier member has added, before its waiter gets it. Only the
 * slot knows the waiters, so it refuses such a step, and the members are then sent one by one.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_HIDDEN_VALUES_H
#define TORC_NODE_TRANSACTIONS_BATCH_HIDDEN_VALUES_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command_table;
struct waiters;

/* True if the batch writes a key that has waiters, and then writes it again with a command that may
 * remove values. `waiters` are the slot's, or NULL. Slot lock held. */
bool batch_may_hide_values(const struct command_table *table, const struct waiters *waiters,
                           uint16_t database, const struct bytes *argv, size_t argc);

#endif
