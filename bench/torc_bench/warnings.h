/*
 * Warns on standard error of what would make a run's figures misleading. A warning changes neither
 * the run nor its exit status. Main thread.
 */
#ifndef TORC_BENCH_WARNINGS_H
#define TORC_BENCH_WARNINGS_H

#include "bench/torc_bench/run.h"
#include "bench/torc_bench/stats.h"

#include <stdint.h>

/* Writes a line on standard error, after the program's name. */
void complain(const char *text);
/* Of options without effect, and of a doubtful trace. */
void warn_before_run(const struct run *run);
/* `first_hits` is the most hits that a worker has had before its first miss. */
void warn_after_run(const struct run *run, const struct stats *stats, uint64_t first_hits);

#endif
