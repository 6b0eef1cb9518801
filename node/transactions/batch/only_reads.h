/*
 * Tells a request that only reads from one that has any other effect. Only the first kind is ended
 * when nobody waits for its reply: see requests/machine/abandon.h. Pure.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_ONLY_READS_H
#define TORC_NODE_TRANSACTIONS_BATCH_ONLY_READS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command_table;

/* Looks into batches and into the steps of transactions. False in doubt. */
bool arguments_only_read(const struct command_table *table, const struct bytes *argv, size_t argc);
/* True if the command or batch surely reads no other keys than those that it is routed by. */
bool arguments_read_named_keys(const struct command_table *table, const struct bytes *argv,
                               size_t argc);

#endif
