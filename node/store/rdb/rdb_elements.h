/*
 * Collects the elements of an RDB value into the payload that lists, sets, hashes and sorted sets
 * have in a Torc dump: a count, and then the elements. Damaged input sets in->failed, and lack of
 * memory out->failed. Internal to the store. Pure.
 */
#ifndef TORC_NODE_STORE_RDB_RDB_ELEMENTS_H
#define TORC_NODE_STORE_RDB_RDB_ELEMENTS_H

#include "base/codec.h"
#include "rdb/rdb_packed.h"

struct rdb_elements {
    struct buf *out; /* borrowed; gets each string by dump_write_value */
    uint64_t strings;
    size_t count_at; /* where the count stands in *out */
};

/* Appends room for the count. */
struct rdb_elements rdb_elements_begin(struct buf *out);
/* Fills the count in. An element consists of `strings_each` strings: 2 for a field with its value.
 */
void rdb_elements_end(const struct rdb_elements *elements, struct reader *in,
                      unsigned strings_each);

/* An rdb_value_visitor, whose context is a struct rdb_elements. */
void rdb_elements_add(void *context, struct bytes string);
/* Adds the next `count` strings of the input. */
void rdb_elements_read_strings(struct rdb_elements *elements, struct reader *in, uint64_t count);
/* Adds the strings of the listpack, ziplist, zipmap or intset that comes next in the input. */
void rdb_elements_read_run(struct rdb_elements *elements, struct reader *in, enum rdb_run kind);

#endif
