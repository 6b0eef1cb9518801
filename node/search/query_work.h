/*
 * The bound on a query's work at one thread (index/work.h). A worker spends about a millisecond,
 * and must then leave the query to a helper. A helper goes on until the query's timeout.
 */
#ifndef TORC_NODE_SEARCH_QUERY_WORK_H
#define TORC_NODE_SEARCH_QUERY_WORK_H

#include "node/index/work.h"

#include <stdint.h>

struct worker;

struct query_work {
    struct work work;
    struct worker *thread;
    uint64_t until_ms; /* monotonic clock */
};

/* The struct must not move afterwards. */
void query_work_init(struct query_work *work, struct worker *thread, uint64_t until_ms);
/* The error for a client whose query has failed with that result. Not for TORC_EINVAL, nor for a
 * query that a helper is to repeat. */
const char *query_work_error(const struct query_work *work, int result);

#define QUERY_TIMEOUT_ERROR "ERR Timeout limit was reached"

#endif
