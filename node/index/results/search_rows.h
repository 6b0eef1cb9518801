/*
 * One node's share of the result of FT.SEARCH: a *row* for each hit, with the values that the merge
 * sorts by and the fields that the reply shows. See "Searches" in docs/internals/protocol.md. Pure.
 */
#ifndef TORC_NODE_INDEX_RESULTS_SEARCH_ROWS_H
#define TORC_NODE_INDEX_RESULTS_SEARCH_ROWS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/codec.h"
#include "base/meter.h"
#include "node/index/entries/hits.h"

#include <stdbool.h>
#include <stdint.h>

/* Writing: for each hit, search_row_begin, its fields and search_row_end; then search_rows_end. Out
 * of memory shows in out->failed. */
struct search_row_writer {
    struct buf *out;
    size_t fields_at;
    uint32_t field_count;
};

struct search_row_writer search_row_begin(struct buf *out, const struct hit *hit);
void search_row_add_field(struct search_row_writer *writer, struct bytes name, struct bytes value);
void search_row_end(const struct search_row_writer *writer);
/* `total` counts the node's matches, also those that have no row. */
void search_rows_end(struct buf *out, uint64_t total);

/* Borrows from the part. */
struct search_row {
    struct hit hit; /* without a slot and without distances */
    uint32_t field_count;
    struct bytes fields; /* so many times: name bytes32, value bytes32 */
};

/* Appends a `struct search_row` for each row of the part, and adds its matches to *total. 0,
 * TORC_ECORRUPT, TORC_ENOMEM, or TORC_ETOOBIG if the meter stops it. */
int search_rows_decode(struct bytes part, struct meter *meter, struct buf *rows,
                       uint64_t *total) TORC_MUST_USE;

#endif
