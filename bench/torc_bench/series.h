/*
 * The figures that the charts show, for each step of a run. They come from the run's history, or
 * from the JSON of an earlier run. One owner. Pure.
 */
#ifndef TORC_BENCH_SERIES_H
#define TORC_BENCH_SERIES_H

#include "base/attributes.h"
#include "bench/torc_bench/history.h"

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum figure {
    FIGURE_THROUGHPUT, /* a second */
    FIGURE_P50,        /* these three in microseconds */
    FIGURE_P99,
    FIGURE_MAX,
    FIGURE_HITS, /* these two from 0 to 1 */
    FIGURE_BYTE_HITS,
    FIGURE_FAILURES, /* a second */
    FIGURE_COUNT,
};

struct series {
    double step_seconds;
    double seconds; /* of the run; the last step ends with it */
    size_t count;   /* of steps, at least 1 */
    double figures[FIGURE_COUNT][HISTORY_INTERVALS_MAX]; /* NAN: the step has no such figure */
};

/* The history was finished at `elapsed_ns`. */
void series_from_history(struct series *series, const struct history *history, uint64_t elapsed_ns);
/* A new reference, or NULL without memory. */
json_t *series_json(const struct series *series);
/* Reads what series_json has written. False if `json` is anything else. */
bool series_from_json(struct series *series, const json_t *json) TORC_MUST_USE;

/* When a step begins; for the step after the last, when the run ends. */
double series_start_seconds(const struct series *series, size_t step);
/* The figure at a time; NAN after the end of the run. */
double series_at(const struct series *series, enum figure figure, double seconds);

/* From 0 to 1; NAN without reads. */
double series_hit_ratio(uint64_t hits, uint64_t misses);

#endif
