/*
 * Streams in the dumps of Redis, with their consumer groups. Entries lie in listpacks, of which
 * each begins with a master entry: its fields are not repeated by entries that have the same.
 * Source: the RDB format of Redis 8.8, as its files have it. Pure.
 *
 *      listpack    count  deleted  fields  field ...  0          the master entry
 *                  flags  ms  seq  value ...            length   SAME_FIELDS; differences to the
 *                  flags  ms  seq  n  field value ...   length   id that is the key of the listpack
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_RDB_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_RDB_H

#include "base/attributes.h"
#include "base/codec.h"
#include "node/store/types/stream/stream_id.h"
#include "rdb/rdb_type.h"

#include <stdbool.h>

enum rdb_stream_flag {
    RDB_STREAM_DELETED = 1,
    RDB_STREAM_SAME_FIELDS = 2,
};

/* Appends the payload of the portable form. Damage shows in in->failed, no memory in
 * out->failed. False: the stream remembers ids of idempotent producers, which the payload lacks. */
bool rdb_read_stream(struct reader *in, enum rdb_type type, struct buf *out) TORC_MUST_USE;

struct stream;

/* The oldest type that loses nothing of the stream. */
enum rdb_type rdb_stream_type(const struct stream *stream);

/* How far a stream is written. Zeroed but for `type` = not at all. */
struct rdb_stream_writer {
    enum rdb_type type; /* from rdb_stream_type */
    uint8_t stage;
    size_t block, group, consumer; /* indexes */
    struct stream_id pending;      /* the next pending entry has this id, or a larger one */
};
/* Appends about `budget` bytes of a stream that does not change. True: that was the end. */
bool rdb_write_stream_part(struct rdb_stream_writer *writer, const struct stream *stream,
                           size_t budget, struct buf *out);

#endif
