/* Makes the row with which a hit enters the pipeline of FT.AGGREGATE, from the fields of its key.
 * The caller holds the slot's lock. Pure. */
#ifndef TORC_NODE_INDEX_AGGREGATE_HIT_ROW_H
#define TORC_NODE_INDEX_AGGREGATE_HIT_ROW_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/index/aggregate/aggregate_plan.h"
#include "node/index/entries/hits.h"

/* Use one for hit after hit. The cells are valid until the next read. Zeroed at first. */
struct hit_row {
    struct cell cells[AGGREGATE_COLUMNS_MAX];
    struct buf texts;   /* of the loaded cells, in the order of the plan's loads */
    struct buf scratch; /* a field before it is converted */
};

void hit_row_deinit(struct hit_row *row);

/* The row borrows the hit's key. `object` may be NULL if the plan loads nothing. Fails as the
 * functions of rows.h do, but takes no bytes from the allowance. */
int hit_row_read(struct hit_row *row, const struct aggregate_plan *plan, const struct hit *hit,
                 const struct object *object, uint64_t now_ms,
                 const struct allowance *allowance) TORC_MUST_USE;

#endif
