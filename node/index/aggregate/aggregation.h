/*
 * One run of the pipeline of FT.AGGREGATE. Each node adds its own hits, runs the steps up to the
 * first GROUP or SORT, and encodes what that step holds: partial groups, or the best rows so far.
 * The coordinator merges those parts, runs the other steps, and replies. Pure.
 *
 *      at each node         init ──► add ...   ──► encode ──► deinit
 *      at the coordinator   init ──► merge ... ──► reply  ──► deinit
 *
 * Functions that return an int give 0; TORC_ENOMEM; TORC_ETOOBIG if `meter` stops them; or
 * TORC_EOVERLOAD beyond `bytes_max` or AGGREGATE_ROWS_MAX. After a failure, only deinit is allowed.
 * The encoding is in docs/internals/protocol.md.
 */
#ifndef TORC_NODE_INDEX_AGGREGATE_AGGREGATION_H
#define TORC_NODE_INDEX_AGGREGATE_AGGREGATION_H

#include "base/attributes.h"
#include "node/index/aggregate/aggregate_plan.h"
#include "node/index/aggregate/group_table.h"
#include "node/index/aggregate/rows.h"
#include "node/resp/reply.h"

/* Bytes of the rows and groups that one aggregation holds at a node, and of its reply. */
#define AGGREGATE_BYTES_MAX (128u << 20)

/* Must not be moved. */
struct aggregation {
    const struct aggregate_plan *plan;
    size_t bytes_max;
    struct allowance allowance;
    struct group_table groups; /* if the plan's collector is a GROUP */
    struct rows rows;
    uint32_t width;           /* of those rows */
    struct computed computed; /* for one row at a time */
    uint64_t dropped; /* rows that a SORT has not kept, but that count for the reply's total */
};

/* The plan and the work are borrowed until the deinit. */
void aggregation_init(struct aggregation *aggregation, const struct aggregate_plan *plan,
                      struct meter *meter, size_t bytes_max);
void aggregation_deinit(struct aggregation *aggregation);

/* Adds a hit's row (hit_row.h), which is borrowed until return. APPLY writes into the cells. */
int aggregation_add(struct aggregation *aggregation, struct cell *cells) TORC_MUST_USE;
/* If only the hits that the plan needs were added, call this with the number of all hits. */
void aggregation_count_hits(struct aggregation *aggregation, uint64_t total);
int aggregation_encode(const struct aggregation *aggregation, struct buf *out) TORC_MUST_USE;

/* May also return TORC_ECORRUPT. */
int aggregation_merge(struct aggregation *aggregation, struct bytes part) TORC_MUST_USE;
/* A failure writes nothing. */
int aggregation_reply(struct aggregation *aggregation, struct reply_writer *writer) TORC_MUST_USE;

#endif
