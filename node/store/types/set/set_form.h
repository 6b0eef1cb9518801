/*
 * How a set is stored, for code that creates whole sets. Internal to the store.
 */
#ifndef TORC_NODE_STORE_TYPES_SET_SET_FORM_H
#define TORC_NODE_STORE_TYPES_SET_SET_FORM_H

#include "node/store/types/members.h"

#define SET_INTEGERS_MAX 512 /* as Redis's set-max-intset-entries */

/* Distinct members, which may fit a small form. */
struct few_members {
    uint32_t count;
    struct bytes items[SET_INTEGERS_MAX];
};

/* Stores a small set, and replaces what the key held. 0; TORC_ETOOBIG if the members need the large
 * form, or TORC_ENOMEM (nothing changed). */
int set_put_small(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t expire_at_ms,
                  const struct few_members *few) TORC_MUST_USE;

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
