/*
 * Asks every server for its INFO or its stats: the given ones, those of the slot map, all nodes of
 * their cluster, and their replicas. It blocks, so one thread calls it while no load is sent.
 */
#ifndef TORC_BENCH_SURVEY_H
#define TORC_BENCH_SURVEY_H

#include "bench/torc_bench/run.h"

/* Fills that moment's readings in run->costs. */
void survey_take(struct run *run, enum moment moment);

#endif
