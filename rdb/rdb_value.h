/*
 * Finds where a value ends, which a file does not say. It follows the lengths and looks into no
 * value: the store translates and validates values. Pure.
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
    RDB_KIND_LIBRARY, /* of functions */
    RDB_KIND_ARRAY,
    RDB_KIND_MODULE,
    RDB_KIND_UNKNOWN, /* and so is its end */
    RDB_KIND_COUNT,
};

/* Of an enum rdb_type, or of any other number. */
enum rdb_kind rdb_kind_of(unsigned type);
const char *rdb_kind_name(enum rdb_kind kind);

/* A walk over bytes that may end too early. Zero it, and initialise the reader. */
struct rdb_walk {
    struct reader in;
    uint64_t missing;  /* after a failure: at least so many more bytes are needed; 0 = damage */
    uint64_t expanded; /* bytes of the strings so far, without compression */
    uint64_t members;  /* those that were not in a packed run */
    bool foreign;      /* the value has something that Torc does not have */
};

uint64_t rdb_walk_length(struct rdb_walk *walk);
/* These two return what they passed over, as it is stored; borrowed from the input. */
struct bytes rdb_walk_bytes(struct rdb_walk *walk, uint64_t size);
struct bytes rdb_walk_string(struct rdb_walk *walk);
/* The same for a value, whose kind must be known. */
struct bytes rdb_walk_value(struct rdb_walk *walk, unsigned type);

#endif
