/*
 * What a dashboard that has just been opened cannot know: this node's metrics of the last 15
 * minutes, for how long other nodes have been down, and whether slots began empty lately. The
 * control thread records all that.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_HISTORY_H
#define TORC_NODE_CONTROL_HEALTH_HISTORY_H

#include "base/buf.h"
#include "node/core/stats/command_stats.h"
#include "ring/node_id.h"

#include <pthread.h>

#define HISTORY_PERIOD_S 15
#define HISTORY_SAMPLES 60
#define HISTORY_ABSENCES_MAX 32 /* the page gives no times for further nodes that are down */
#define HISTORY_EMPTIED_S 3600  /* for so long a node tells of slots that began empty */

struct control_thread;

/* In the order in which they are written. */
enum history_counter {
    HISTORY_COMMANDS,
    HISTORY_COMMANDS_FROM_PEERS,
    HISTORY_BUSY_US,
    HISTORY_WAITED_US,
    HISTORY_HITS,
    HISTORY_MISSES,
    HISTORY_EVICTIONS,
    HISTORY_COUNTERS
};

struct history_sample {
    uint64_t end_s; /* wall clock; a multiple of the period, so that all nodes have the same */
    uint64_t span_ms, p99_ns, resident_bytes;
    uint64_t added[HISTORY_COUNTERS];
    uint64_t primary_keys;
    /* The most nodes that were not down at one time in the period. A page that finds fewer samples
     * of the period knows that its totals are too low. */
    size_t node_count;
};

struct absence {
    struct node_id id;
    uint64_t since_ms; /* monotonic clock */
    uint64_t since_wall_ms;
    bool was_seen; /* this node saw it go down; else it may have been down before */
};

struct history {
    struct control_thread *thread;

    /* control thread: the state at the last sample, and whether the last tick had a lease */
    uint64_t period, sampled_ms;
    uint64_t counters[HISTORY_COUNTERS];
    uint64_t latencies[LATENCY_BUCKETS];
    bool was_serving;
    uint64_t epoch;                    /* of the view that `absences` and `node_count` follow */
    size_t node_count, node_count_max; /* not down: now, and at most since the last sample */

    /* lock */
    pthread_mutex_t lock;
    struct history_sample samples[HISTORY_SAMPLES]; /* sample n is at n modulo their number */
    uint64_t sample_count;
    struct absence absences[HISTORY_ABSENCES_MAX];
    size_t absence_count;
    uint64_t emptied_ms;    /* monotonic clock: when slots last began empty; 0 = never */
    uint32_t emptied_slots; /* the sum of the recent losses */
};

/* Once a second. */
void history_tick(struct history *history, uint64_t now_ms);
/* Any thread. Appends the fields "history" and "down<N>": docs/internals/protocol.md,
 * "torc.figures". */
void history_write(struct history *history, struct buf *out);

/* Any thread. Notes that so many slots of the cluster begin empty; 0 = the number is not known. */
void history_note_emptied(struct history *history, uint32_t slots);
/* Any thread. Appends the fields of INFO about those slots, if the last loss is recent. */
void history_write_emptied(struct history *history, struct buf *out);

#endif
