/* Translates hashes whose fields expire; rdb/rdb_timed_fields.h has their forms. Pure. */
#ifndef TORC_NODE_STORE_TYPES_HASH_HASH_RDB_H
#define TORC_NODE_STORE_TYPES_HASH_HASH_RDB_H

#include "base/codec.h"
#include "rdb/rdb_timed_fields.h"
#include "rdb/rdb_type.h"

/* Appends the payload of a DUMP_TIMED_HASH. Errors show in in->failed and out->failed. */
void rdb_read_timed_hash(struct reader *in, enum rdb_type type, struct buf *out);

#endif
