/*
 * Writes a key with its value as an RDB file has it, straight from the store and in steps of any
 * size. Pure; the caller holds the slot's lock, and keeps the object unchanged until the last step.
 *
 *      [expiry]  type  key  count ── elements ── elements ── ...
 */
#ifndef TORC_NODE_STORE_RDB_RDB_RECORD_H
#define TORC_NODE_STORE_RDB_RDB_RECORD_H

#include "base/buf.h"
#include "node/store/store.h"
#include "node/store/types/stream/stream_rdb.h"

/* The two families differ in the header, and in hashes whose fields expire. */
enum rdb_family { RDB_FOR_REDIS, RDB_FOR_VALKEY };

struct rdb_record_writer {
    enum rdb_family family;
    uint64_t cursor;     /* of the elements */
    uint64_t soonest_ms; /* no field expires earlier; 0 = none expires */
    struct rdb_stream_writer stream;
};

/* Appends what stands before the elements. `expire_at_ms` 0 = never. */
void rdb_record_begin(struct rdb_record_writer *writer, enum rdb_family family,
                      const struct object *object, uint64_t expire_at_ms, struct buf *out);
/* Appends elements of about `budget` bytes. True: the record is whole. Out of memory shows in
 * out->failed. */
bool rdb_record_continue(struct rdb_record_writer *writer, const struct object *object,
                         size_t budget, struct buf *out) TORC_MUST_USE;

/* Appends the whole value without its key, as DUMP returns it. */
void rdb_write_dump(const struct object *object, struct buf *out);

#endif
