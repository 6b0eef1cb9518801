/*
 * Finds where a value ends, which an RDB file does not record. It only follows the lengths; the
 * store decodes and validates the contents. Pure.
 */
#ifndef TORC_RDB_RDB_VALUE_H
#define TORC_RDB_RDB_VALUE_H

#include "base/codec.h"

enum rdb_kind {
    RDB_KIND_STRING,
    RDB_KIND_LIST,
    RDB_KIND_SET,
    RDB_KIND_ZSET,
    RDB_KIND_HASH,
    RDB_KIND_STREAM,
    RDB_KIND_JSON,
    RDB_KIND_BLOOM,
    RDB_KIND_LIBRARY, /* of functions */
    RDB_KIND_ARRAY,
    RDB_KIND_MODULE,  /* of a type that Torc does not have */
    RDB_KIND_UNKNOWN, /* the end of such a value cannot be found */
    RDB_KIND_COUNT,
};

/* `type` may be any number, not only an enum rdb_type. For every module the result is
 * RDB_KIND_MODULE; rdb_walk_value finds the exact kind. */
enum rdb_kind rdb_kind_of(unsigned type);
const char *rdb_kind_name(enum rdb_kind kind);

/* Skips through input that may be incomplete. Zero the struct, and initialise the reader. */
struct rdb_walk {
    struct reader in;
    uint64_t missing;   /* after a failure: the minimum of bytes missing; 0 = damaged input */
    uint64_t expanded;  /* total size of the strings so far, after decompression */
    uint64_t members;   /* members so far, except those inside a listpack or similar */
    enum rdb_kind kind; /* of the last value */
    bool foreign;       /* the value uses a feature that Torc does not have */
};

uint64_t rdb_walk_length(struct rdb_walk *walk);
/* These two skip input, and return the skipped bytes without decoding them; borrowed from the
 * input. */
struct bytes rdb_walk_bytes(struct rdb_walk *walk, uint64_t size);
struct bytes rdb_walk_string(struct rdb_walk *walk);
/* Skips a value, and returns its bytes. The kind of `type` must not be RDB_KIND_UNKNOWN. */
struct bytes rdb_walk_value(struct rdb_walk *walk, unsigned type);

#endif
