/*
 * Random faults in a cache that reaches the limits of its memory, flash and tenants together, with
 * mixed sizes, types and expiries. evictions.h judges the run. The other workloads cannot take
 * part, because they would take an evicted key for a lost one.
 */
#ifndef TORC_TESTS_SIM_REAL_MIXED_CACHE_H
#define TORC_TESTS_SIM_REAL_MIXED_CACHE_H

#include "tests/sim/real/client.h"

void mixed_cache_set_up(void);
void mixed_cache_under_faults(struct client *client);

#endif
