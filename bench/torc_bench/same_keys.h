/*
 * In mode any, each client sends all keys to one of the given servers. If those had different keys,
 * a client would miss what another has written, and --check would call that lost. So this tries
 * them before the run. Main thread; it blocks.
 */
#ifndef TORC_BENCH_SAME_KEYS_H
#define TORC_BENCH_SAME_KEYS_H

#include "base/attributes.h"
#include "bench/torc_bench/run.h"
#include "bench/torc_bench/topology.h"

/* With several servers, it overwrites the run's first key. 0; or with a sentence in `error`:
 * TORC_EINVAL (they do not suit --check), TORC_ECONNECT, TORC_ENOMEM. */
int same_keys_require(const struct run *run, char error[TOPOLOGY_ERROR_SIZE]) TORC_MUST_USE;

#endif
