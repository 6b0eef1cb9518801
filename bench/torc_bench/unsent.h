/*
 * Operations of an open loop that were due, but are never sent. Each counts in the latencies with
 * the time that it has waited. Otherwise a server that stalls until the run ends would seem fast.
 * It counts neither as done nor as failed. Runs in a worker's thread.
 */
#ifndef TORC_BENCH_UNSENT_H
#define TORC_BENCH_UNSENT_H

#include "bench/torc_bench/worker.h"

/* With --timeout: gives up the operations that are late by a tenth of it. They would time out
 * through no fault of the server. */
void unsent_skip_overdue(struct worker *worker);
/* The measured part ends now. */
void unsent_count_at_end(struct worker *worker);

#endif
