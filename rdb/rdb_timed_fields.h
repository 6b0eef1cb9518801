/*
 * Reads hashes whose fields expire, as Redis 7.4, Valkey 9 and Dragonfly dump them. Pure. The first
 * two types begin with the soonest expiry as 8 bytes. Source: dumps of those servers.
 *
 *      RDB_HASH_TIMED            count, then for each field: offset, name, value
 *                                The offset is 0 for never, else 1 + the distance from the soonest.
 *      RDB_HASH_TIMED_LISTPACK   one listpack of name, value, expiry (0 = never)
 *      ..._EARLY                 the same two without the soonest; the offset is the expiry itself
 *      RDB_VALKEY_HASH_TIMED     count, then for each field: name, value, 8 bytes (-1 = never)
 *      RDB_DRAGONFLY_HASH_TIMED  the same, but the expiry is a string: seconds since February 2023
 */
#ifndef TORC_RDB_RDB_TIMED_FIELDS_H
#define TORC_RDB_RDB_TIMED_FIELDS_H

#include "base/attributes.h"
#include "base/codec.h"

/* The year 4199, Redis's limit for the expiry of a field. Valkey's later expiries are lowered to
 * it. */
#define RDB_FIELD_EXPIRY_MS_MAX ((UINT64_C(1) << 46) - 1)

struct rdb_field {
    struct bytes name, value;
    uint64_t expire_at_ms; /* 0 = never */
};

/* The field is borrowed for the call. */
typedef void rdb_field_visitor(void *context, const struct rdb_field *field);

/* `type` may be any number, not only an enum rdb_type. */
bool rdb_has_timed_fields(unsigned type);
/* Reads a value whose type has timed fields. 0, TORC_ECORRUPT or TORC_ENOMEM. Some fields may have
 * been visited before an error. */
int rdb_visit_timed_fields(struct reader *in, unsigned type, rdb_field_visitor *visit,
                           void *context) TORC_MUST_USE;

#endif
