#include "bench/torc_bench/history.h"

#include "base/histogram.h"
#include "base/min_max.h"

#include <assert.h>
#include <string.h>

#define FIRST_INTERVAL_NS UINT64_C(100000000)

static void add_interval(struct interval *into, const struct interval *from)
{
    into->operations += from->operations;
    into->unsent += from->unsent;
    into->failed += from->failed;
    read_counts_add(&into->reads, from->reads);
    if (from->latency_max_us > into->latency_max_us) {
        into->latency_max_us = from->latency_max_us;
    }
    for (size_t i = 0; i < HISTORY_BUCKETS; i++) {
        into->latency_buckets[i] += from->latency_buckets[i];
    }
}

static void move_interval(struct interval *into, struct interval *from)
{
    add_interval(into, from);
    memset(from, 0, sizeof(*from));
}

static void join_neighbours(struct history *history)
{
    for (size_t i = 1; i < history->count; i++) {
        move_interval(&history->intervals[i / 2], &history->intervals[i]);
    }
    history->count = (history->count + 1) / 2;
    history->doublings++;
}

uint64_t history_interval_ns(const struct history *history)
{
    return FIRST_INTERVAL_NS << history->doublings;
}

struct interval *history_at(struct history *history, uint64_t elapsed_ns)
{
    size_t index = elapsed_ns / FIRST_INTERVAL_NS >> history->doublings;
    for (; index >= HISTORY_INTERVALS_MAX; index /= 2) {
        join_neighbours(history);
    }
    if (index >= history->count) {
        history->count = index + 1;
    }
    return &history->intervals[index];
}

void history_merge(struct history *into, const struct history *from)
{
    while (into->doublings < from->doublings) {
        join_neighbours(into);
    }
    for (size_t i = 0; i < from->count; i++) {
        add_interval(history_at(into, i * history_interval_ns(from)), &from->intervals[i]);
    }
}

void history_finish(struct history *history, uint64_t elapsed_ns)
{
    const size_t whole = (size_t)(history_at(history, elapsed_ns) - history->intervals);
    const size_t count = whole > 0 ? whole : 1;
    for (size_t i = count; i < history->count; i++) {
        move_interval(&history->intervals[count - 1], &history->intervals[i]);
    }
    history->count = count;
}

static void count_latency(struct interval *interval, uint64_t latency_ns, uint64_t count)
{
    const uint64_t latency_us = min_u64(latency_ns / 1000, UINT32_MAX);
    interval->latency_buckets[histogram_bucket(latency_us, HISTORY_SUB_BITS)] += count;
    if (latency_us > interval->latency_max_us) {
        interval->latency_max_us = latency_us;
    }
}

void interval_count_success(struct interval *interval, uint64_t latency_ns)
{
    interval->operations++;
    count_latency(interval, latency_ns, 1);
}

void interval_count_unsent(struct interval *interval, uint64_t waited_ns, uint64_t count)
{
    interval->unsent += count;
    count_latency(interval, waited_ns, count);
}

uint64_t interval_latency_us(const struct interval *interval, double quantile)
{
    const uint64_t count = interval->operations + interval->unsent;
    assert(count > 0);
    uint64_t seen = 0;
    for (size_t i = 0; i < HISTORY_BUCKETS; i++) {
        seen += interval->latency_buckets[i];
        if (seen > 0 && (double)seen >= quantile * (double)count) {
            return min_u64(histogram_bucket_top(i, HISTORY_SUB_BITS), interval->latency_max_us);
        }
    }
    return interval->latency_max_us;
}
