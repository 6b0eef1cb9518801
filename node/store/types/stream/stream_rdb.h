/*
 * Reads and writes streams, with their consumer groups, in the RDB format. Entries lie in
 * listpacks. Each listpack begins with a master entry, and an entry that has the same field names
 * as the master entry does not repeat them.
 * Source: the RDB format of Redis 8.8, as its files have it. Pure.
 *
 *      listpack    count  deleted  fields  field ...  0          the master entry
 *                  flags  ms  seq  value ...            length   SAME_FIELDS; differences to the
 *                  flags  ms  seq  n  field value ...   length   id that is the key of the listpack
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_RDB_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_RDB_H

#include "base/attributes.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/stream/stream_producers.h"

#include <stdbool.h>

enum rdb_stream_flag {
    RDB_STREAM_DELETED = 1,
    RDB_STREAM_SAME_FIELDS = 2,
};

extern const struct rdb_format stream_rdb_format;

/* True if a reader would miss more of the producers, which may be NULL, than their counters. */
static inline bool rdb_needs_producers(const struct producers *producers)
{
    return producers != NULL &&
           (producers->message_count > 0 ||
            !producer_limits_equal(producers->limits, PRODUCER_LIMITS_DEFAULT));
}

/* As rdb_format.read. */
bool rdb_read_stream(struct reader *in, enum rdb_type type, struct buf *out) TORC_MUST_USE;

#endif
