/* What INFO says of past saves: how long they took, and how many writes came since. Pure. */
#ifndef TORC_NODE_PERSISTENCE_SAVE_HISTORY_H
#define TORC_NODE_PERSISTENCE_SAVE_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#define SAVE_SAMPLES 8

struct stopwatch {
    uint64_t began_ms; /* 0 = the watch is not running */
    uint64_t last_ms;  /* how long the last run took */
    uint64_t runs;
};

/* Zeroed = nothing was saved yet. */
struct save_history {
    struct stopwatch saves, rewrites;
    uint64_t saved_changes; /* at least so many of the node's writes are saved */
    struct {
        uint64_t counter, changes;
    } samples[SAVE_SAMPLES]; /* for the latest values of the counter; the newest first */
};

void stopwatch_follow(struct stopwatch *watch, bool runs, uint64_t now_ms);
/* The node has made `changes` writes at counts up to `counter`. All writes below the count `saved`
 * are on disk. */
void save_history_count(struct save_history *history, uint64_t changes, uint64_t counter,
                        uint64_t saved);

#endif
