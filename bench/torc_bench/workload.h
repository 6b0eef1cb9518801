/*
 * Turns the options into what the workers send: reads the files, and prepares the dataset, the
 * requests and the mix of a run. Main thread, before the workers start.
 */
#ifndef TORC_BENCH_WORKLOAD_H
#define TORC_BENCH_WORKLOAD_H

#include "base/attributes.h"
#include "bench/torc_bench/run.h"

#define WORKLOAD_ERROR_SIZE 512

/* 0, or an error with a sentence in `error`. Call workload_deinit in either case. */
int workload_init(struct run *run, char error[WORKLOAD_ERROR_SIZE]) TORC_MUST_USE;
void workload_deinit(struct run *run);

#endif
