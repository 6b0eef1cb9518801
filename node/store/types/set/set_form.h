/*
 * How a set is stored, for code that creates whole sets. Internal to the store.
 */
#ifndef TORC_NODE_STORE_TYPES_SET_SET_FORM_H
#define TORC_NODE_STORE_TYPES_SET_SET_FORM_H

#include "node/store/types/members.h"

/* True if the set is stored as sorted integers. */
bool set_is_integers(const struct object *object);
/* Creates a set in the smallest form, and replaces what the key held. There must be members,
 * without values; they are moved on success. 0 or TORC_ENOMEM (nothing changed). */
int set_put(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t expire_at_ms,
            struct members *members) TORC_MUST_USE;

/* Before elements change: see journal.h. */
void journal_set_member(struct keyspace *keys, struct bytes key, uint64_t hash,
                        struct bytes member);

extern const struct rdb_format set_rdb_format;

#endif
