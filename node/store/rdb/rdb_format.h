/*
 * What a type of value provides so that it can be read from, and written to, the RDB format of
 * Redis and Valkey. Each type has its code in its own folder, such as types/set/set_rdb.c, and
 * names it in its `struct value_type`. Internal to the store. Pure.
 *
 * A type that Redis has in a module reads and writes only its fields (rdb/rdb_module.h). The store
 * handles the id before them, and the tag that ends them.
 */
#ifndef TORC_NODE_STORE_RDB_RDB_FORMAT_H
#define TORC_NODE_STORE_RDB_RDB_FORMAT_H

#include "base/codec.h"
#include "node/store/rdb/rdb_record.h"
#include "rdb/rdb_type.h"

/* Redis has several RDB types for one type of value: they differ by encoding and by release. */
struct rdb_variant {
    enum rdb_type type;
    /* The oldest RDB version that has this type. Needed only for a type that Torc writes, and only
     * if Redis 4.0 does not have it. rdb_survey must be able to find such values. */
    uint16_t version;
    bool is_extended; /* it translates to value_type.extended_format */
};

struct rdb_format {
    const struct rdb_variant *variants;
    size_t variant_count;
    /* Translates an RDB value to the payload of a Torc dump. Damaged input sets in->failed, and
     * lack of memory out->failed. Returns false if the value holds something that Torc cannot
     * store. */
    bool (*read)(struct reader *in, enum rdb_type type, struct buf *out);

    /* Chooses the RDB type to write. NULL: always that of the first variant. */
    enum rdb_type (*choose_type)(const struct object *object, enum rdb_family family);
    /* Appends what stands between the key and the elements. NULL: nothing. */
    void (*write_head)(struct rdb_record_writer *writer, const struct object *object,
                       struct buf *out);
    /* As rdb_record_continue, but it ends only between elements. Whatever may be long must go
     * through rdb_write_part. From the same cursor and state it must write the same bytes. */
    bool (*write_some)(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out);
};

/* NULL if the format does not have that RDB type. */
static inline const struct rdb_variant *rdb_find_variant(const struct rdb_format *format,
                                                         unsigned type)
{
    for (size_t i = 0; i < format->variant_count; i++) {
        if (format->variants[i].type == type) {
            return &format->variants[i];
        }
    }
    return NULL;
}

/* The `write_head` of most types: appends value_type.count. */
void rdb_write_count(struct rdb_record_writer *writer, const struct object *object,
                     struct buf *out);

/* For `write_some`: appends those of the bytes that belong to this step. */
void rdb_write_part(struct rdb_record_writer *writer, struct bytes bytes, struct buf *out);
/* The same for an RDB string. */
void rdb_write_element(struct rdb_record_writer *writer, struct bytes element, struct buf *out);
/* The bytes that `write_some` has written so far, whether they belong to this step or not. */
static inline uint64_t rdb_step_size(const struct rdb_record_writer *writer, const struct buf *out)
{
    return writer->window.at + (buf_size(out) - writer->window.settled);
}

/* A context for the visitors that `write_some` uses. */
struct rdb_step {
    struct rdb_record_writer *writer;
    struct buf *out;
};

#endif
