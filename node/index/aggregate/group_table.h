/*
 * The groups of one GROUPBY, with the running state of their reducers. A node adds its own rows to
 * a table and encodes the table. The coordinator merges the tables of all nodes. Pure.
 *
 * Functions that return an int fail as those of rows.h do.
 */
#ifndef TORC_NODE_INDEX_AGGREGATE_GROUP_TABLE_H
#define TORC_NODE_INDEX_AGGREGATE_GROUP_TABLE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/chains.h"
#include "base/codec.h"
#include "node/index/aggregate/cell.h"
#include "node/index/aggregate/reducers.h"
#include "node/index/aggregate/rows.h"

#include <stdint.h>

/* A group becomes a row of `width` cells: its keys, its reducers' results, then room for APPLY. */
struct grouping {
    const uint32_t *key_columns;
    uint32_t key_count;
    const struct reducer *reducers;
    uint32_t reducer_count;
    uint32_t width;
};

/* Set `grouping` and `reduction.allowance`, and leave the rest zero. Both are borrowed until the
 * end. */
struct group_table {
    const struct grouping *grouping;
    struct reduction reduction;
    struct row_group *groups; /* a list */
    struct chains by_keys;
};

void group_table_deinit(struct group_table *table);

/* A row whose key is a list joins the group of each element. */
int group_table_add(struct group_table *table, const struct cell *row) TORC_MUST_USE;

void group_table_encode(const struct group_table *table, struct buf *out);
/* Adds an encoded table. If the input is malformed, the reader fails. */
int group_table_merge(struct group_table *table, struct reader *reader) TORC_MUST_USE;

/* Appends a row for each group, in any order. The table can then only be ended. */
int group_table_finish(struct group_table *table, struct rows *out) TORC_MUST_USE;

#endif
