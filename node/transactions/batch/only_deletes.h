/*
 * Tells a transaction whose writes only delete keys from any other. The first kind is executed even
 * if its client gives up: see requests/machine/giving_up.h. Pure.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_ONLY_DELETES_H
#define TORC_NODE_TRANSACTIONS_BATCH_ONLY_DELETES_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command_table;

/* Looks into batches, and into commands over several slots. False in doubt. */
bool arguments_only_delete(const struct command_table *table, const struct bytes *argv,
                           size_t argc);

#endif
