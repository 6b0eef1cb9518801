/*
 * Merges the parts of all nodes into the reply of FT.SEARCH or FT.TAGVALS. The reply does not
 * depend on how the keys are divided among the parts, nor on the order within a part. Pure.
 *
 * Each function returns 0, TORC_ECORRUPT, TORC_ENOMEM, or TORC_ETOOBIG if `meter` stops it. After a
 * failure nothing has been written.
 */
#ifndef TORC_NODE_INDEX_RESULTS_SEARCH_REPLY_H
#define TORC_NODE_INDEX_RESULTS_SEARCH_REPLY_H

#include "base/attributes.h"
#include "base/meter.h"
#include "node/index/entries/hits.h"
#include "node/index/query/search_options.h"
#include "node/resp/reply.h"

struct hit_order search_hit_order(const struct search_options *options);

/* The parts are in the format of search_rows.h. */
int search_reply(const struct search_options *options, const struct bytes *parts, size_t part_count,
                 struct meter *meter, struct reply_writer *reply) TORC_MUST_USE;

/* Each part is a list of bytes32. Replies with each value once, in bytewise order. */
int tag_values_reply(const struct bytes *parts, size_t part_count, struct meter *meter,
                     struct reply_writer *reply) TORC_MUST_USE;

#endif
