/*
 * What happened when, for the charts. An operation counts at the time at which it ended,
 * or at which it was due if it was never sent.
 * The memory is fixed: when a run outgrows the intervals, neighbours are joined, and each interval
 * is twice as long from then on. One owner; all zero is empty. Pure.
 */
#ifndef TORC_BENCH_HISTORY_H
#define TORC_BENCH_HISTORY_H

#include "bench/torc_bench/stats.h"

#include <stddef.h>
#include <stdint.h>

#define HISTORY_INTERVALS_MAX 640 /* about one for each pixel of a chart */
#define HISTORY_SUB_BITS 4        /* a quantile is at most 1/16 too high */
#define HISTORY_BUCKETS ((32 - HISTORY_SUB_BITS + 1) << HISTORY_SUB_BITS)

struct interval {
    uint64_t operations; /* that succeeded */
    uint64_t unsent;     /* they count only for the latencies */
    uint64_t failed;
    struct read_counts reads;
    uint64_t latency_max_us;
    uint64_t latency_buckets[HISTORY_BUCKETS];
};

struct history {
    unsigned doublings; /* of the intervals' length */
    size_t count;       /* the intervals after these are empty */
    struct interval intervals[HISTORY_INTERVALS_MAX];
};

uint64_t history_interval_ns(const struct history *history);
/* The interval of a time since the start. Borrowed until the next call. */
struct interval *history_at(struct history *history, uint64_t elapsed_ns);
void history_merge(struct history *into, const struct history *from);
/* Sets `count` for a run of that length, to 1 or more. The last whole interval also takes all that
 * came after it, since the rate of a very short interval would be noise. */
void history_finish(struct history *history, uint64_t elapsed_ns);

void interval_count_success(struct interval *interval, uint64_t latency_ns);
/* Counts `count` operations that have each waited so long. */
void interval_count_unsent(struct interval *interval, uint64_t waited_ns, uint64_t count);
/* `quantile` is from 0 to 1. The interval must have an operation, sent or not. */
uint64_t interval_latency_us(const struct interval *interval, double quantile);

#endif
