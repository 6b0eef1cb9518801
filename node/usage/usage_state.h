/*
 * What the files of usage/ share.
 *
 *      any thread ──► queue ──► whoever has `lock` ──┬──► curve
 *                                                    └──► uses, named
 */
#ifndef TORC_NODE_USAGE_USAGE_STATE_H
#define TORC_NODE_USAGE_USAGE_STATE_H

#include "node/config/config.h"
#include "node/usage/census.h"
#include "node/usage/sample_queue.h"

#include <pthread.h>

struct node;

/* One use of a key in so many is a sample for the prefixes. The hot keys' gap alone is too wide:
 * after half a million reads, a tenth of them would often be off by 10 %. So a period begins with a
 * narrower gap, and doubles it whenever it has PREFIX_SAMPLES_EACH_GAP more samples. */
#define PREFIX_GAP_MIN 32
#define PREFIX_GAP_MAX 128
#define PREFIX_SAMPLES_EACH_GAP 20000
#define PREFIX_PERIOD_MS 300000

struct usage {
    /* constant */
    size_t named_count;
    struct bytes names[CONFIG_PREFIXES_MAX]; /* of --metrics-prefixes */

    _Atomic uint8_t gap; /* `lock` to write; it seldom changes */
    uint64_t epoch;      /* worker 0: of the view whose slots the curve has */

    /* any thread */
    struct sample_queue queue;
    _Atomic uint64_t flushed[DATABASES_MAX / 64]; /* see usage_forget */
    _Atomic bool has_flushed;

    /* Commands only ever try this lock. Nothing is taken under it. */
    pthread_mutex_t lock;
    struct hit_curve *curve;
    uint32_t threshold;    /* the curve's, as the threads were told */
    uint64_t hits, misses; /* the node's counters, as the curve was told */
    /* Reads, writes and evictions in the present period, and in the one before it. */
    struct prefix_table uses[2];
    size_t present;
    uint64_t sample_count;                            /* of the present period */
    uint64_t began_ms[2];                             /* monotonic clock */
    struct prefix_figures named[CONFIG_PREFIXES_MAX]; /* since the start or the last reset */

    /* The dashboard's census. Its lock comes before a slot's lock, and before `lock`. */
    pthread_mutex_t shown_lock;
    struct census census;
    struct prefix_table counted;
    struct buf shown;   /* the lines from the last complete census */
    uint64_t wanted_ms; /* when the dashboard last asked; monotonic clock */
};

/* Evaluates the samples in the queue. `lock` held. */
void usage_take_samples_locked(struct node *node);
/* Takes `lock`, and brings all that it guards up to date. */
void usage_lock_current(struct node *node);

#endif
