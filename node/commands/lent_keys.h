/*
 * Keys that a slot lends to a command which runs in another keyspace, so that it can read their
 * values without a copy. The command must neither change nor touch them. Slot lock held.
 */
#ifndef TORC_NODE_COMMANDS_LENT_KEYS_H
#define TORC_NODE_COMMANDS_LENT_KEYS_H

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

struct keyspace;
struct object;

/* The names are listed because the slot may also hold keys that must not be seen: expired ones, and
 * second copies of a key group that moves. */
struct lent_keys {
    struct keyspace *from;
    struct bytes *names; /* borrowed; of keys that the lender has found alive */
    size_t count;
};

/* Call it once all names are there, before lent_keys_find. */
void lent_keys_sort(struct lent_keys *lent);
/* NULL if the key is not lent. */
struct object *lent_keys_find(const struct lent_keys *lent, struct bytes key, uint64_t hash);

#endif
