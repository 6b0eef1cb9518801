/*
 * Reads the compact encodings in which Redis dumps small containers: intset, ziplist, listpack and
 * zipmap. A *run* is one such encoded sequence of values. Pure.
 */
#ifndef TORC_RDB_RDB_PACKED_H
#define TORC_RDB_RDB_PACKED_H

#include "base/bytes.h"

enum rdb_run {
    RDB_RUN_INTSET,   /* sorted integers */
    RDB_RUN_ZIPLIST,  /* until Redis 6 */
    RDB_RUN_LISTPACK, /* from Redis 7 on */
    RDB_RUN_ZIPMAP,   /* hashes until Redis 2.4 */
};

/* Gets each value of the run; integers as their decimal text. Borrowed for the call. */
typedef void rdb_value_visitor(void *context, struct bytes value);

/* 0 or TORC_ECORRUPT. Some values may have been visited before the error. */
int rdb_run_visit(enum rdb_run kind, struct bytes run, rdb_value_visitor *visit, void *context);

#endif
