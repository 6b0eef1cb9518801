/*
 * The end of --check: each key is read, to find the losses that no later write has found. Each
 * client goes through its share of the keys. If a read has failed, the client goes through them
 * again in the next second, and reads those that are left. Runs in a worker's thread.
 */
#ifndef TORC_BENCH_LAST_READS_H
#define TORC_BENCH_LAST_READS_H

#include "bench/torc_bench/worker.h"

/* Around PHASE_LAST_READS. */
void last_reads_start(struct worker *worker);
void last_reads_stop(struct worker *worker);

void last_reads_take_answer(struct client *client);
void last_reads_take_failure(struct client *client);

#endif
