/*
 * Hashes whose fields expire, as Redis 7.4 and Valkey 9 dump them. Pure. The first two types begin
 * with the soonest expiry as 8 bytes. Source: dumps of those servers.
 *
 *      RDB_HASH_TIMED            count, then for each field: offset, name, value
 *                                The offset is 0 for never, else 1 + the distance from the soonest.
 *      RDB_HASH_TIMED_LISTPACK   one listpack of name, value, expiry (0 = never)
 *      ..._EARLY                 the same two without the soonest; the offset is the expiry itself
 *      RDB_VALKEY_HASH_TIMED     count, then for each field: name, value, 8 bytes (-1 = never)
 */
#ifndef TORC_NODE_RDB_RDB_TIMED_HASH_H
#define TORC_NODE_RDB_RDB_TIMED_HASH_H

#include "base/codec.h"
#include "rdb/rdb_type.h"

#define RDB_VERSION_OF_TIMED_HASHES 12

/* Appends the payload of a DUMP_TIMED_HASH. Errors show in in->failed and out->failed. */
void rdb_read_timed_hash(struct reader *in, enum rdb_type type, struct buf *out);
/* Reads such a payload, which must be valid, and appends it as RDB_HASH_TIMED. */
void rdb_write_timed_hash(struct reader *in, struct buf *out);

#endif
