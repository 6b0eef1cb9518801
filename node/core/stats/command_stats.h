/*
 * Per-command call counts, times and errors, for INFO commandstats, latencystats and errorstats.
 * Each worker and helper has its own counters and alone writes them; any thread may read. They only
 * grow: totals.h sums them, and implements the reset.
 *
 * Reading the clock twice for each command would cost as much as a GET. So only a sample is timed:
 * the first calls, those after a slow call, and otherwise about one in a hundred. Each timed call
 * stands for all calls since the previous timed one.
 */
#ifndef TORC_NODE_CORE_STATS_COMMAND_STATS_H
#define TORC_NODE_CORE_STATS_COMMAND_STATS_H

#include "base/bytes.h"
#include "node/commands/command.h"
#include "node/core/stats/worker_stats.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Buckets as in base/histogram.h, but wider: a time is known within 6 %. The last one also has all
 * longer times. */
#define LATENCY_SUB_BITS 4
#define LATENCY_BITS 37 /* nanoseconds: two minutes */
#define LATENCY_BUCKETS ((LATENCY_BITS - LATENCY_SUB_BITS + 1) << LATENCY_SUB_BITS)
#define LATENCY_ROW_SIZE (1 << LATENCY_SUB_BITS)
#define LATENCY_ROWS (LATENCY_BUCKETS / LATENCY_ROW_SIZE)

/* The buckets between two powers of two. Each thread has a histogram for each command, and most
 * have times in only a few rows. So a row is allocated when it is first needed. */
struct latency_row {
    _Atomic uint64_t calls[LATENCY_ROW_SIZE];
};

struct command_cost {
    _Atomic uint64_t refused; /* calls that were not executed */
    _Atomic uint64_t failed;  /* calls that replied with an error */
    _Atomic uint64_t wholes;  /* see command_stats_called_whole */
    _Atomic uint64_t time_ns; /* of all calls, estimated from the sample */
    _Atomic(struct latency_row *) latency[LATENCY_ROWS]; /* histogram of the calls' times */
    uint64_t timed_calls; /* number of calls before the last timed one */
    uint64_t first_calls; /* number of calls when sampling last restarted */
    uint64_t inner_ns;    /* the last time measured inside a transaction or script */
    unsigned inner_uses;  /* how many more such calls use `inner_ns` */
};

#define ERROR_NAMES_MAX 128 /* as in Redis */
#define ERROR_NAME_SIZE 32

struct error_count {
    char name[ERROR_NAME_SIZE]; /* first word, such as "WRONGTYPE"; constant once listed */
    _Atomic uint64_t count;
};

struct command_count {
    _Atomic uint64_t calls;    /* executed */
    _Atomic uint64_t timed_at; /* number of calls after which the next one is timed */
};

/* Calls of one command that are counted together: see call_tally.h. */
struct command_sums {
    uint64_t calls, failed, refused;
    uint64_t timed, time_ns; /* the number of timed calls, and their total time */
};

/* Zeroed: nothing has happened yet. */
struct command_stats {
    struct command_count counts[COMMANDS_MAX];         /* by number of the command */
    _Atomic(struct command_cost *) cost[COMMANDS_MAX]; /* NULL until needed */
    struct error_count errors[ERROR_NAMES_MAX];
    _Atomic size_t error_names;
};

void command_stats_deinit(struct command_stats *stats);

/* Adds the histogram of `cost` to `calls`. Any thread. */
void command_cost_sum_latencies(const struct command_cost *cost, uint64_t calls[LATENCY_BUCKETS]);

/* Restarts sampling: the next calls of each command are timed as if they were its first. */
void command_stats_restart(struct command_stats *stats);

/* True if the call that is about to begin is to be timed: then command_stats_time must follow. */
static inline bool command_stats_due(const struct command_stats *stats,
                                     const struct command *command)
{
    const struct command_count *count = &stats->counts[command->number];
    return stat_read(&count->calls) >= stat_read(&count->timed_at);
}
/* Makes the next call of the command with this number a timed one. Any thread. */
static inline void command_stats_time_next(struct command_stats *stats, size_t number)
{
    atomic_store_explicit(&stats->counts[number].timed_at, 0, memory_order_relaxed);
}
/* Counts a call that was executed. */
static inline void command_stats_called(struct command_stats *stats, const struct command *command)
{
    stat_add(&stats->counts[command->number].calls, 1);
}
/* Counts a call of a command that is split by slot, such as MGET, at the node that has got it
 * whole. INFO shows this count, because command_stats_called counts each part of such a command. */
void command_stats_called_whole(struct command_stats *stats, const struct command *command);
/* Records the time of a call, before command_stats_called counts it. `keep`: also add it to the
 * latency histogram. Returns the number of calls that this sample stands for. */
uint64_t command_stats_time(struct command_stats *stats, const struct command *command,
                            uint64_t time_ns, bool keep);
/* Calls inside transactions and scripts are sampled too. Returns the time to assume for the next
 * such call. 0: time the call, and pass the result to command_stats_time_inner. */
uint64_t command_stats_inner_ns(struct command_stats *stats, const struct command *command);
void command_stats_time_inner(struct command_stats *stats, const struct command *command,
                              uint64_t time_ns);
void command_stats_failed(struct command_stats *stats, const struct command *command);
void command_stats_refused(struct command_stats *stats, const struct command *command);
/* Adds the calls of a tally, each with the mean time of the timed ones. This does not affect the
 * sampling of other calls. */
void command_stats_add(struct command_stats *stats, const struct command *command,
                       const struct command_sums *sums, bool keep);
/* The first word of an error, if it is in capitals and shorter than ERROR_NAME_SIZE; else ERR. */
struct bytes command_stats_error_name(struct bytes error);
/* Counts errors by name. `error` is the error's text, with or without the leading '-'. Names beyond
 * ERROR_NAMES_MAX are not counted. */
void command_stats_error(struct command_stats *stats, struct bytes error, uint64_t count);

#endif
