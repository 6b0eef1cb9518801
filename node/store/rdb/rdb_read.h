/*
 * Translates a DUMP payload of Redis or Valkey to Torc's own dump format (keys/dump.c), which is
 * what replicas get. rdb_record.h goes the other way. Pure.
 *
 * Payloads of any RDB version are accepted, because neither Redis nor Valkey has ever changed an
 * RDB type: a new encoding gets a new number.
 */
#ifndef TORC_NODE_STORE_RDB_RDB_READ_H
#define TORC_NODE_STORE_RDB_RDB_READ_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

/*
 * Appends the translated value to *out. TORC_ENOTFOUND: the checksum is not that of an RDB payload;
 * TORC_EUNSUPPORTED: the value holds something that Torc does not have (rdb/rdb_foreign.h);
 * TORC_ECORRUPT; TORC_ENOMEM. After an error *out may have grown. The value may still be invalid,
 * for example a set with a member twice: keyspace_restore checks that.
 */
int rdb_to_object(struct bytes dump, struct buf *out) TORC_MUST_USE;

/* What the translation of a payload takes. */
struct rdb_extent {
    /* The size of its strings once they are decompressed, which may be a hundred times its own. 0
     * if that is no more than its own size or a few KiB, or if it is no RDB payload. */
    uint64_t expanded;
    uint64_t members; /* unchecked, but at most its size; 0 for Redis's encodings of small values */
};
struct rdb_extent rdb_measure(struct bytes dump);

struct dump_members {
    uint64_t count;
    bool are_sorted;
};

/* The members of a hash, set or sorted set, in a payload of either format. The count is 0 for other
 * types, for Redis's encodings of small values, and if the checksum is wrong. */
struct dump_members rdb_count_members(struct bytes dump);

#endif
