/*
 * Compares this node's wall clock with those of others, because keys expire by it. Now and then the
 * node asks some members for the time, and logs once if its own clock is off. INFO shows by how
 * much. One owner: the control thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_CLOCK_WATCH_H
#define TORC_NODE_CONTROL_HEALTH_CLOCK_WATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLOCK_WATCH_PEERS 4 /* asked in a round, or fewer if there are not as many */
#define CLOCK_WATCH_OFF_MS 1000

struct control_thread;

struct clock_watch {
    struct control_thread *thread;
    uint64_t ask_at_ms;                  /* when the next round begins; monotonic clock */
    uint64_t asked_ms;                   /* when the present round began; wall clock */
    size_t waiting;                      /* answers that are still to come */
    int64_t ahead_ms[CLOCK_WATCH_PEERS]; /* of the other clocks, compared with ours */
    size_t count;
    bool off; /* the clock is off, and a warning was logged */

    /* any thread */
    _Atomic int64_t offset_ms; /* clock_watch_ahead_ms of the last round that got an answer */
};

/* Call it about once a second. */
void clock_watch_tick(struct clock_watch *watch, uint64_t now_ms);

/* Returns by how much this node's clock is ahead of the median of all clocks, its own included. Of
 * an even number of clocks the earlier median counts, so that only one of two nodes complains. */
int64_t clock_watch_ahead_ms(const struct clock_watch *watch);

#endif
