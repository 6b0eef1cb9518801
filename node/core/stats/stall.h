/*
 * Decides whether a thread is stuck, by sampling a counter that the thread raises as it works. Only
 * time during which the watcher itself was running counts: if the watcher was delayed too, the
 * whole process was stopped or had no CPU. Pure; one owner.
 */
#ifndef TORC_NODE_CORE_STATS_STALL_H
#define TORC_NODE_CORE_STATS_STALL_H

#include <stdbool.h>
#include <stdint.h>

/* Zeroed = the thread has not begun; it is watched once its counter is not 0. */
struct stall {
    uint64_t progress;  /* the counter at the last look */
    uint64_t looked_ms; /* when that was */
    uint64_t still_ms;  /* for how long it was seen unchanged */
    bool stuck;
};

struct stall_look {
    uint64_t progress;
    uint64_t now_ms;    /* monotonic clock */
    uint64_t period_ms; /* the longest time between two samples, unless the watcher is delayed */
    uint64_t limit_ms;  /* longer than a healthy thread sleeps; UINT64_MAX = it is never stuck */
};

enum stall_change { STALL_UNCHANGED, STALL_BEGAN, STALL_ENDED };

enum stall_change stall_judge(struct stall *stall, const struct stall_look *look);

#endif
