/*
 * A cache that reaches the limits of its memory, flash and tenants together, with mixed sizes,
 * types and expiries. A part of the random runs has it beside the other workloads, whose keys
 * tenants keep. evictions.h judges what is evicted.
 */
#ifndef TORC_TESTS_SIM_REAL_MIXED_CACHE_H
#define TORC_TESTS_SIM_REAL_MIXED_CACHE_H

#include "tests/sim/real/scenario.h"

/* Does nothing without scenario.has_mixed_cache. */
extern const struct workload mixed_cache_workload;

/* Gives this run the cache, and the options that it needs. */
void mixed_cache_set_up(void);
/* For a random run. A full cache with the default policy is the usual state in production, so about
 * a third of the runs have one. */
void mixed_cache_choose(void);

#endif
