/*
 * The meter of a query at one thread (base/meter.h). A worker spends about a millisecond, and must
 * then leave the query to a helper. A helper goes on as core/headroom.h allows, until the query's
 * timeout, or until the writes that wait for it are about to fail.
 */
#ifndef TORC_NODE_SEARCH_QUERY_WORK_H
#define TORC_NODE_SEARCH_QUERY_WORK_H

#include "base/attributes.h"
#include "base/meter.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct search_index;
struct worker;

struct query_work {
    struct meter meter; /* must be first */
    struct worker *thread;
    uint64_t until_ms;           /* monotonic clock */
    struct search_index *locked; /* set while the query keeps the feed from this index */
    uint64_t crowded_ms;         /* since when writes have waited for that; 0 = they do not */
    bool holds_slot;             /* the query has locked a slot */
    bool gives_way;              /* the query was ended for those writes */
};

static inline struct query_work *query_work_of(struct meter *meter)
{
    return (struct query_work *)meter;
}

/* A helper must have called headroom_open, or be in a call. */
void query_work_init(struct query_work *work, struct worker *thread, uint64_t until_ms);
/* The error for a client whose query has failed with that result. Not for TORC_EINVAL, nor for a
 * query that a helper is to repeat. */
const char *query_work_error(const struct query_work *work, int result);

#define QUERY_TIMEOUT_ERROR "ERR Timeout limit was reached"

#endif
