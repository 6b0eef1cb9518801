/* What INFO says of past saves: when they were, how long they took, and how many writes came since.
 * Pure. */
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

/* The time of a cut. Another node's clock may have given it, or one that was corrected since. */
struct cut_time {
    uint64_t count;
    uint64_t wall_ms;  /* by the leader of its round; 0 = there is no cut */
    uint64_t heard_ms; /* when this node heard of it; monotonic clock */
};

struct clock_pair {
    uint64_t wall_ms, monotonic_ms;
};

/* Takes the cut of `heard`, unless it is the one that *time has. */
void cut_time_follow(struct cut_time *time, struct cut_time heard);
/* The time to show; 0 = none. A cut was made before this node heard of it, so a time that lies well
 * after that is replaced by that moment, as this node's clock now reads it. */
uint64_t cut_time_shown_ms(const struct cut_time *time, struct clock_pair now);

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
