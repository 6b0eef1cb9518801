/*
 * The databases that a selector may use: the rules alldbs, resetdbs and db=0,1. Pure.
 * Source: Valkey 9.1's documentation of ACL SETUSER.
 */
#ifndef TORC_NODE_ACCESS_DATABASE_SET_H
#define TORC_NODE_ACCESS_DATABASE_SET_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

/* Zeroed = all databases, as for a new user. */
struct database_set {
    bool limited;     /* only the databases in `numbers` are allowed */
    int64_t *numbers; /* ascending; owned */
    size_t count;
};

bool database_set_is_rule(struct bytes rule);
/* Replaces the set as the rule says. Returns NULL, or an error text; after an error only
 * database_set_deinit may be called. */
const char *database_set_apply(struct database_set *set, struct bytes rule) TORC_MUST_USE;
/* Leaves it zeroed. */
void database_set_deinit(struct database_set *set);

bool database_set_has(const struct database_set *set, int64_t number);
/* Appends " db=0,1", or nothing if the set lists no database. */
void database_set_describe(const struct database_set *set, struct buf *out);

#endif
