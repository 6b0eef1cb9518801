/*
 * What is counted. Every worker counts into a struct stats of its own and hands it over once a
 * second; the main thread merges. No locking in here.
 */
#ifndef TORC_BENCH_STATS_H
#define TORC_BENCH_STATS_H

#include "base/histogram.h"

#include <stddef.h>
#include <stdint.h>

#define ERROR_NAME_SIZE_MAX 23 /* "CLUSTERDOWN" and the like */
#define ERROR_KINDS_MAX 16     /* told apart; the rest is one kind, "(other)" */
#define ERROR_TEXT_SIZE_MAX 127

enum operation_kind { OPERATION_GET, OPERATION_SET, OPERATION_COMMANDS, OPERATION_KIND_COUNT };

struct error_count {
    char name[ERROR_NAME_SIZE_MAX + 1]; /* first word of the error, or in parentheses one of ours */
    uint64_t count;
};

struct read_counts {
    uint64_t hits;   /* reads answered with a value */
    uint64_t misses; /* reads answered with nil */
    uint64_t hit_bytes;
    uint64_t miss_bytes; /* of the values that those keys would have */
};

static inline void read_counts_add(struct read_counts *into, struct read_counts from)
{
    into->hits += from.hits;
    into->misses += from.misses;
    into->hit_bytes += from.hit_bytes;
    into->miss_bytes += from.miss_bytes;
}

/* Of one entry of the mix. Too large to be handed over each second, so merged after the run. */
struct entry_stats {
    struct histogram latency;
    uint64_t unsent; /* of the values in `latency` */
    uint64_t failed;
    uint64_t aborted;
};

struct stats {
    /* In ns, of operations that succeeded, and of those that waited and were never sent. */
    struct histogram latency[OPERATION_KIND_COUNT];
    uint64_t unsent[OPERATION_KIND_COUNT]; /* operations of the schedule (open loop) */
    struct read_counts reads;
    uint64_t verified;   /* values that were checked, and right */
    uint64_t failed;     /* operations answered with an error, lost, or never answered */
    uint64_t aborted;    /* operations whose EXEC answered nil, because a watched key had changed */
    uint64_t loaded;     /* keys written before the run; counted nowhere else */
    uint64_t warmed;     /* operations of the warm-up; counted nowhere else */
    uint64_t retried;    /* writes of --check that were sent again after a failure */
    uint64_t moved;      /* MOVED answers followed */
    uint64_t asked;      /* ASK answers followed */
    uint64_t reconnects; /* connections that broke in mid-run and came back */
    uint64_t bytes_in;   /* from the servers */
    uint64_t bytes_out;  /* to the servers */
    struct error_count errors[ERROR_KINDS_MAX];
    size_t error_kind_count;
    char first_error[ERROR_TEXT_SIZE_MAX + 1]; /* "" = none */
    uint64_t first_error_ns;
};

void stats_init(struct stats *stats);
void stats_merge(struct stats *into, const struct stats *from);
/* For the loading and the warm-up: forgets latencies, reads, aborts and traffic. Failures stay. */
void stats_drop_measurements(struct stats *stats);
/* Counts one failed operation. Its kind is the text's first word, or all of it up to ':' when it
 * starts with '('. Bytes that are not printable ASCII become '?'. */
void stats_error(struct stats *stats, const char *text, uint64_t now_ns);

/* Operations that succeeded. */
uint64_t stats_operations(const struct stats *stats);
/* Operations that were due, but never sent. */
uint64_t stats_unsent(const struct stats *stats);
/* Quantile over all kinds together, ns; 0 when empty. `scratch` is overwritten. */
uint64_t stats_quantile(const struct stats *stats, double quantile, struct histogram *scratch);
/* Hits over reads, 0..1; 0 without any. */
double stats_hit_ratio(const struct stats *stats);
/* The same, with each read weighed by the size of its value. */
double stats_byte_hit_ratio(const struct stats *stats);

/* The mean of latencies, also if their sum has wrapped. */
double latency_mean_ns(const struct histogram *latency);

const char *operation_kind_name(enum operation_kind kind);

/* An array of 1 or more, which the caller frees. NULL without memory. */
struct entry_stats *entry_stats_create(size_t count);

#endif
