/* Counts the outcomes that a slot keeps. */
#ifndef TORC_TESTS_UNIT_REPLICATION_OUTCOMES_COUNT_H
#define TORC_TESTS_UNIT_REPLICATION_OUTCOMES_COUNT_H

#include "replication/outcomes.h"

static inline void count_outcome(void *context, const struct request_id *request_id,
                                 struct bytes reply)
{
    (void)reply;
    if (request_id->id >= request_id->settled) {
        ++*(size_t *)context;
    }
}

/* `outcomes` may be NULL. */
static inline size_t outcomes_count(const struct outcomes *outcomes)
{
    size_t count = 0;
    outcomes_each(outcomes, count_outcome, &count);
    return count;
}

#endif
