#include "node/core/stats/command_stats.h"

#include "base/histogram.h"

#include <stdlib.h>
#include <string.h>

#define SLOW_NS 10000          /* for a call this slow, timing is cheap enough to do each time */
#define CALLS_PER_WEIGHT 32    /* so the time lags behind the calls by 3 % at most */
#define WEIGHT_MIN 65          /* in the long run a sample stands for this many calls, */
#define WEIGHT_SPREAD_MASK 127 /* plus a random 0 to 127: no place in a pipeline is favored */

void command_stats_deinit(struct command_stats *stats)
{
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        struct command_cost *cost = stats->cost[i];
        for (size_t row = 0; cost != NULL && row < LATENCY_ROWS; row++) {
            free(cost->latency[row]);
        }
        free(cost);
    }
}

void command_cost_sum_latencies(const struct command_cost *cost, uint64_t calls[LATENCY_BUCKETS])
{
    for (size_t index = 0; index < LATENCY_ROWS; index++) {
        const struct latency_row *row =
            atomic_load_explicit(&cost->latency[index], memory_order_acquire);
        for (size_t i = 0; row != NULL && i < LATENCY_ROW_SIZE; i++) {
            calls[index * LATENCY_ROW_SIZE + i] += stat_read(&row->calls[i]);
        }
    }
}

void command_stats_restart(struct command_stats *stats)
{
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        struct command_cost *cost = stats->cost[i];
        command_stats_time_next(stats, i);
        if (cost != NULL) {
            cost->inner_uses = 0;
            cost->first_calls = cost->timed_calls = stat_read(&stats->counts[i].calls);
        }
    }
}

/* NULL if there is no memory; then nothing is noted. */
static struct command_cost *cost_of(struct command_stats *stats, const struct command *command)
{
    _Atomic(struct command_cost *) *at = &stats->cost[command->number];
    struct command_cost *cost = atomic_load_explicit(at, memory_order_relaxed);
    if (cost == NULL) {
        cost = calloc(1, sizeof(*cost));
        atomic_store_explicit(at, cost, memory_order_release);
    }
    return cost;
}

void command_stats_called_whole(struct command_stats *stats, const struct command *command)
{
    struct command_cost *cost = cost_of(stats, command);
    if (cost != NULL) {
        stat_add(&cost->wholes, 1);
    }
}

static uint8_t next_weight(uint64_t calls, uint64_t time_ns)
{
    uint64_t weight = WEIGHT_MIN + (time_ns & WEIGHT_SPREAD_MASK);
    if (time_ns >= SLOW_NS) {
        weight = 1;
    } else if (calls / CALLS_PER_WEIGHT < weight) {
        weight = 1 + calls / CALLS_PER_WEIGHT;
    }
    return (uint8_t)weight;
}

/* Without memory nothing is noted. */
static void add_to_bucket(struct command_cost *cost, size_t bucket, uint64_t calls)
{
    _Atomic(struct latency_row *) *at = &cost->latency[bucket / LATENCY_ROW_SIZE];
    struct latency_row *row = atomic_load_explicit(at, memory_order_relaxed);
    if (row == NULL) {
        row = calloc(1, sizeof(*row));
        atomic_store_explicit(at, row, memory_order_release);
    }
    if (row != NULL) {
        stat_add(&row->calls[bucket % LATENCY_ROW_SIZE], calls);
    }
}

static void add_time(struct command_cost *cost, uint64_t time_ns, uint64_t weight, bool keep)
{
    stat_add(&cost->time_ns, time_ns * weight);
    if (keep) {
        size_t bucket = histogram_bucket(time_ns, LATENCY_SUB_BITS);
        add_to_bucket(cost, bucket < LATENCY_BUCKETS ? bucket : LATENCY_BUCKETS - 1, weight);
    }
}

uint64_t command_stats_time(struct command_stats *stats, const struct command *command,
                            uint64_t time_ns, bool keep)
{
    struct command_cost *cost = cost_of(stats, command);
    if (cost == NULL) {
        return 1;
    }
    struct command_count *count = &stats->counts[command->number];
    const uint64_t calls = stat_read(&count->calls);
    const uint64_t weight = calls > cost->timed_calls ? calls - cost->timed_calls : 1;
    add_time(cost, time_ns, weight, keep);
    cost->timed_calls = calls;
    atomic_store_explicit(&count->timed_at, calls + next_weight(calls - cost->first_calls, time_ns),
                          memory_order_relaxed);
    return weight;
}

uint64_t command_stats_inner_ns(struct command_stats *stats, const struct command *command)
{
    struct command_cost *cost =
        atomic_load_explicit(&stats->cost[command->number], memory_order_relaxed);
    if (cost == NULL || cost->inner_uses == 0) {
        return 0;
    }
    cost->inner_uses--;
    return cost->inner_ns;
}

void command_stats_time_inner(struct command_stats *stats, const struct command *command,
                              uint64_t time_ns)
{
    struct command_cost *cost = cost_of(stats, command);
    if (cost != NULL) {
        cost->inner_ns = time_ns;
        cost->inner_uses =
            next_weight(stat_read(&stats->counts[command->number].calls), time_ns) - 1u;
    }
}

void command_stats_failed(struct command_stats *stats, const struct command *command)
{
    struct command_cost *cost = cost_of(stats, command);
    if (cost != NULL) {
        stat_add(&cost->failed, 1);
    }
}

void command_stats_refused(struct command_stats *stats, const struct command *command)
{
    struct command_cost *cost = cost_of(stats, command);
    if (cost != NULL) {
        stat_add(&cost->refused, 1);
    }
}

void command_stats_add(struct command_stats *stats, const struct command *command,
                       const struct command_sums *sums, bool keep)
{
    struct command_count *count = &stats->counts[command->number];
    struct command_cost *cost = cost_of(stats, command);
    if (cost == NULL) {
        return;
    }
    if (sums->timed > 0) {
        add_time(cost, sums->time_ns / sums->timed, sums->calls, keep);
    }
    stat_add(&cost->failed, sums->failed);
    stat_add(&cost->refused, sums->refused);
    cost->timed_calls += sums->calls;
    cost->first_calls += sums->calls;
    stat_add(&count->calls, sums->calls);
    stat_add(&cost->wholes, sums->calls); /* a tally has no parts */
    /* An atomic add, so that a reset by another thread is not overwritten. */
    atomic_fetch_add_explicit(&count->timed_at, sums->calls, memory_order_relaxed);
}

struct bytes command_stats_error_name(struct bytes error)
{
    size_t start = error.size > 0 && error.data[0] == '-' ? 1 : 0;
    size_t end = start;
    while (end < error.size && end - start < ERROR_NAME_SIZE - 1 && error.data[end] >= 'A' &&
           error.data[end] <= 'Z') {
        end++;
    }
    bool named = end > start && (end == error.size || error.data[end] == ' ');
    return named ? (struct bytes){error.data + start, end - start} : BYTES_LITERAL("ERR");
}

void command_stats_error(struct command_stats *stats, struct bytes error, uint64_t count)
{
    struct bytes name = command_stats_error_name(error);
    size_t names = atomic_load_explicit(&stats->error_names, memory_order_relaxed);
    size_t at = 0;
    while (at < names && !bytes_equal(name, bytes_of(stats->errors[at].name))) {
        at++;
    }
    if (at == ERROR_NAMES_MAX) {
        return;
    }
    if (at == names) {
        memcpy(stats->errors[at].name, name.data, name.size);
        atomic_store_explicit(&stats->error_names, names + 1, memory_order_release);
    }
    stat_add(&stats->errors[at].count, count);
}
