/*
 * Takes the keys out of the saved output of MONITOR, from Redis, Valkey or Torc. Pure.
 *
 *      OK
 *      1798772400.107412 [0 127.0.0.1:60866] "get" "user:\xc3\xa4"
 */
#ifndef TORC_BENCH_TRACE_MONITOR_H
#define TORC_BENCH_TRACE_MONITOR_H

#include "base/attributes.h"
#include "bench/torc_bench/trace.h"

#include <stdbool.h>

/* True if one of the first lines is such a line. */
bool trace_monitor_is_likely(struct bytes text);
/* Replaces trace->text by the keys that GET, GETEX and MGET read, and indexes them. A key of
 * database N, unless that is 0, gets the prefix "dbN:". 0, TORC_ENOMEM, TORC_ETOOBIG (a key),
 * TORC_EINVAL (there is no such command). */
int trace_monitor_keys(struct trace *trace) TORC_MUST_USE;

#endif
