/*
 * The reducers of GROUPBY. A *tally* is the running state of one reducer in one group. A node adds
 * its rows to a tally and encodes it, and the coordinator merges the tallies of all nodes. The
 * result does not depend on the order of the rows, except for the last digits of a sum or a
 * deviation. Pure.
 *
 * Functions that return an int fail as those of rows.h do.
 */
#ifndef TORC_NODE_INDEX_AGGREGATE_REDUCERS_H
#define TORC_NODE_INDEX_AGGREGATE_REDUCERS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/chains.h"
#include "base/codec.h"
#include "node/index/aggregate/cell.h"
#include "node/index/aggregate/rows.h"

#include <stdint.h>

enum reducer_kind {
    REDUCE_COUNT,
    REDUCE_SUM,
    REDUCE_MIN,
    REDUCE_MAX,
    REDUCE_AVG,
    REDUCE_TOLIST,
    REDUCE_COUNT_DISTINCT,
    REDUCE_STDDEV,
    REDUCE_QUANTILE,
    REDUCE_FIRST_VALUE,
};

/* The keys of FIRST_VALUE: one after BY, those of a SORTBY, and those of an earlier GROUPBY. */
#define REDUCER_ORDER_MAX (1 + 2 * AGGREGATE_COLUMNS_MAX)

struct reducer {
    enum reducer_kind kind;
    uint32_t column;        /* of the rows that are grouped; COUNT has none */
    double quantile;        /* QUANTILE: from 0 to 1 */
    struct row_order order; /* FIRST_VALUE: no two rows tie in it */
};

/* Zeroed = no rows. */
struct tally {
    uint64_t count; /* of rows for COUNT, of distinct values, or of numbers */
    union {
        struct {
            double number; /* the sum, the least or the greatest */
            double lost;   /* what rounding has taken from the sum */
        };
        struct {
            double mean, squares; /* STDDEV: the sum of the squared distances from the mean */
        };
        struct {
            double *numbers; /* QUANTILE: all of them */
            size_t capacity;
        };
        struct element *elements; /* TOLIST, COUNT_DISTINCT: a list */
        struct row *first; /* FIRST_VALUE: a cell for each key of the order, and then the value */
    };
};

/* What all tallies of one GROUPBY share. Set `allowance`, which is borrowed, and zero the rest. */
struct reduction {
    struct allowance *allowance;
    struct chains elements; /* by tally and value */
    struct buf scratch;
};

/* The result is borrowed from the scratch buffer. */
int reduction_encode(struct reduction *reduction, const struct cell *cells, uint32_t count,
                     struct bytes *encoded) TORC_MUST_USE;

/* Leaves reduction->elements dangling. */
void tally_deinit(struct tally *tally, const struct reducer *reducer, struct reduction *reduction);
/* The tally must not be moved afterwards. */
int tally_add(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
              const struct cell *row) TORC_MUST_USE;
void tally_encode(const struct tally *tally, const struct reducer *reducer, struct buf *out);
/* Adds an encoded tally. If the input is malformed, the reader fails. */
int tally_merge(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
                struct reader *reader) TORC_MUST_USE;
/* The result borrows from the tally. But that of TOLIST has only a size, and its bytes are appended
 * to the scratch buffer. */
int tally_finish(struct tally *tally, const struct reducer *reducer, struct reduction *reduction,
                 struct cell *result) TORC_MUST_USE;

#endif
