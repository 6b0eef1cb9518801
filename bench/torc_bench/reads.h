/*
 * What becomes of a read: it is counted as a hit or a miss, its value is verified, and a miss is
 * filled. Runs in the worker's thread.
 */
#ifndef TORC_BENCH_READS_H
#define TORC_BENCH_READS_H

#include "bench/torc_bench/worker.h"

#include <stddef.h>
#include <stdint.h>

static inline void reads_count(struct worker *worker, struct read_counts counts)
{
    read_counts_add(&worker->stats.reads, counts);
    worker->has_missed |= counts.misses > 0;
    worker->first_hits += worker->has_missed ? 0 : counts.hits;
    struct interval *interval = worker_interval(worker);
    if (interval != NULL) {
        read_counts_add(&interval->reads, counts);
    }
}

/* A read has not found the key with that index. May stage a SET. */
void reads_take_miss(struct client *client, uint64_t key);
/* True if the run needs more of a reply than its kind and size. */
bool reads_need_items(const struct run *run);
/* For connection_events.item. Counts the reads of --command, notes its aborts, and verifies all
 * reads. */
const char *reads_take_item(struct connection *connection, const struct operation *operation,
                            const struct reply_item *item);

#endif
