/*
 * One run: what the main thread prepares for the workers and what they tell each other while it
 * lasts. Created and destroyed by the main thread; workers borrow it.
 */
#ifndef TORC_BENCH_RUN_H
#define TORC_BENCH_RUN_H

#include "bench/torc_bench/address.h"
#include "bench/torc_bench/costs.h"
#include "bench/torc_bench/options.h"
#include "bench/torc_bench/request.h"
#include "bench/torc_bench/slot_map.h"
#include "bench/torc_bench/stats.h"
#include "bench/torc_bench/timeline.h"
#include "bench/torc_bench/trace.h"
#include "bench/torc_bench/zipf.h"
#include "client/secure/credentials.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RUN_FAILURE_SIZE 512

struct check;

struct run {
    /* Read-only while workers run. */
    const struct bench_options *options;
    struct credentials credentials;
    struct dataset dataset;
    struct request_format format;
    struct mix mix;
    bool loads;                  /* all keys are written first */
    bool counts_mix_reads;       /* as hits and misses */
    struct values values;        /* count 0 = none */
    struct check *check;         /* NULL without --check; it has locks of its own */
    struct trace trace;          /* count 0 = none */
    struct zipf zipf;            /* when options->zipf_exponent > 0 */
    size_t clients_max;          /* options->clients, and those that an open loop may add */
    size_t late_connections_max; /* see late_replies.h; 0 without --check */
    struct address_list seeds;   /* those that answered; numeric without TLS */
    pthread_barrier_t barrier;   /* workers only, between the phases */
    int wake_fd;                 /* eventfd: wakes the main thread */

    /* The first worker, while the others wait at the barrier. */
    struct costs costs;
    bool lacks_master; /* for the last reads: the sentinels have named none that answers */

    /* Main thread, with --sentinel. */
    uint64_t master_epoch;                   /* of the sentinel that has named the map's master */
    bool has_named_master[ADDRESS_LIST_MAX]; /* by seed: it has named that master */

    /* Under mutex. */
    pthread_mutex_t mutex;
    struct slot_map map;             /* the newest; see options_use_map */
    _Atomic uint64_t map_generation; /* grows with each new map; read without the mutex too */
    struct stats collected;          /* handed over by workers, taken by main */
    char failure[RUN_FAILURE_SIZE];  /* why the run cannot go on; "" = it can */

    _Atomic bool stop;         /* issue no more of the workload */
    _Atomic bool is_stuck;     /* `stop` was set because a write fails again and again */
    _Atomic bool failed;       /* set by a worker that cannot go on */
    _Atomic bool map_wanted;   /* set by workers: the map looks old */
    _Atomic unsigned running;  /* workers that have not ended */
    _Atomic bool measuring;    /* the measured part has begun */
    _Atomic bool has_measured; /* and it has ended */
};

/* Any thread: notes why the run cannot go on; the first reason stays. */
void run_fail(struct run *run, const char *reason);
/* Any thread: the map looks old, so the main thread is to fetch another. */
void run_want_map(struct run *run);
/* Any thread: wakes the main thread. */
void run_wake_main(struct run *run);

#endif
