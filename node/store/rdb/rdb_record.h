/*
 * Writes a key with its value as an RDB file has it, straight from the store and in steps of any
 * size. Pure; the caller holds the slot's lock, and keeps the object unchanged until the last step.
 *
 *      [flags]  [expiry]  type  key  count ── elements ── elements ── ...
 *
 * A step may end within a long element. The next step then begins at the same element, and leaves
 * out the bytes that are written already.
 */
#ifndef TORC_NODE_STORE_RDB_RDB_RECORD_H
#define TORC_NODE_STORE_RDB_RDB_RECORD_H

#include "base/buf.h"
#include "node/store/store.h"
#include "rdb/rdb_type.h"

/* Who is to load a file. Redis and Valkey differ in hashes whose fields expire. Only with
 * RDB_FOR_REDIS do streams keep their idempotent producers, and released entries get no consumer.
 * These values are part of the protocol between nodes. */
enum rdb_family {
    RDB_FOR_REDIS = 0,
    RDB_FOR_VALKEY = 1,
    RDB_FOR_REDIS_7_0 = 2, /* consumers also lose their active time */
};

/* Which bytes of a step are kept. Offsets count from the element at the writer's cursor. */
struct rdb_window {
    uint64_t from, to;
    uint64_t at;    /* of the next byte that is to be judged */
    size_t settled; /* size of the output when it had only bytes that are kept */
};

/* How far a value has been written. */
struct rdb_record_writer {
    enum rdb_type type;
    uint16_t version; /* the lowest RDB version that has this type */
    /* These two start as zeros, and belong to the type of value: see rdb_format.h. */
    uint64_t cursor;
    uint64_t state[6];
    struct rdb_window window;
};

/* Raises *version until it has the record of every key. Looks at about *budget keys, and subtracts
 * those from *budget; most keyspaces take no step at all. Cursors are as for keyspace_scan. */
uint64_t rdb_survey(struct keyspace *keys, enum rdb_family family, uint64_t cursor, size_t *budget,
                    uint16_t *version);

/* Appends what stands before the elements. `expire_at_ms` 0 = never. */
void rdb_record_begin(struct rdb_record_writer *writer, enum rdb_family family,
                      const struct object *object, uint64_t expire_at_ms, struct buf *out);
/* Appends about `budget` bytes of elements, and at most twice that. True: the record is whole. Out
 * of memory shows in out->failed. */
bool rdb_record_continue(struct rdb_record_writer *writer, const struct object *object,
                         size_t budget, struct buf *out) TORC_MUST_USE;

/* Appends the whole value without its key, as DUMP returns it. */
void rdb_write_dump(const struct object *object, struct buf *out);

#endif
