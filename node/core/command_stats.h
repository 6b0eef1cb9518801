/*
 * What commands cost, and which errors were replied. Each worker and helper has its own counters
 * and alone writes them; any thread may read. They only grow: see totals.h for the sum of all, and
 * for how it is reset.
 *
 * To read a clock twice for each command would cost as much as a GET. So only some calls are timed:
 * the first ones, those after a slow one, and else about one in a hundred. Each counts for the
 * calls since the one before it.
 */
#ifndef TORC_NODE_CORE_COMMAND_STATS_H
#define TORC_NODE_CORE_COMMAND_STATS_H

#include "base/bytes.h"
#include "node/commands/command.h"
#include "node/core/worker_stats.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Buckets as in base/histogram.h, but wider: a time is known within 6 %. The last one also has all
 * longer times. */
#define LATENCY_SUB_BITS 4
#define LATENCY_BITS 37 /* nanoseconds: two minutes */
#define LATENCY_BUCKETS ((LATENCY_BITS - LATENCY_SUB_BITS + 1) << LATENCY_SUB_BITS)

struct command_cost {
    _Atomic uint64_t refused;                  /* calls that were not executed */
    _Atomic uint64_t failed;                   /* calls that replied with an error */
    _Atomic uint64_t time_ns;                  /* of all calls, as far as they were timed */
    _Atomic uint64_t latency[LATENCY_BUCKETS]; /* number of calls that took so long */
    uint64_t timed_calls;                      /* number of calls before the last timed one */
    uint64_t first_calls; /* number of calls when the first ones began to be timed */
    uint64_t inner_ns;    /* the last time of a call inside a transaction or script, */
    unsigned inner_uses;  /* and how many more of those it stands for */
};

#define ERROR_NAMES_MAX 128 /* as in Redis */
#define ERROR_NAME_SIZE 32

struct error_count {
    char
        name[ERROR_NAME_SIZE]; /* its first word, such as "WRONGTYPE"; constant once it is listed */
    _Atomic uint64_t count;
};

struct command_count {
    _Atomic uint64_t calls;    /* executed */
    _Atomic uint64_t timed_at; /* number of calls after which the next one is timed */
};

/* Calls of one command that are counted together: see call_tally.h. */
struct command_sums {
    uint64_t calls, failed, refused;
    uint64_t timed, time_ns; /* some of the calls, and their time together */
};

/* Zeroed: nothing has happened yet. */
struct command_stats {
    struct command_count counts[COMMANDS_MAX];         /* by number of the command */
    _Atomic(struct command_cost *) cost[COMMANDS_MAX]; /* NULL until there is something to note */
    struct error_count errors[ERROR_NAMES_MAX];
    _Atomic size_t error_names;
};

void command_stats_deinit(struct command_stats *stats);

/* Times the next calls of each command again as if they were its first. */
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
/* Notes the time of a call, before that is counted. `keep`: also among the latencies. Returns the
 * number of calls that it stands for. */
uint64_t command_stats_time(struct command_stats *stats, const struct command *command,
                            uint64_t time_ns, bool keep);
/* Calls inside transactions and scripts are sampled too. Returns the time that stands for the next
 * one; 0: time it, and call command_stats_time_inner. */
uint64_t command_stats_inner_ns(struct command_stats *stats, const struct command *command);
void command_stats_time_inner(struct command_stats *stats, const struct command *command,
                              uint64_t time_ns);
void command_stats_failed(struct command_stats *stats, const struct command *command);
void command_stats_refused(struct command_stats *stats, const struct command *command);
/* Counts each call with the mean time of those that were timed. This has no influence on which
 * other calls are timed, or on what they stand for. */
void command_stats_add(struct command_stats *stats, const struct command *command,
                       const struct command_sums *sums, bool keep);
/* The first word of an error, if it is in capitals and shorter than ERROR_NAME_SIZE; else ERR. */
struct bytes command_stats_error_name(struct bytes error);
/* `error` begins with its text, as it is sent or without the '-'. Names beyond ERROR_NAMES_MAX are
 * not counted. */
void command_stats_error(struct command_stats *stats, struct bytes error, uint64_t count);

#endif
