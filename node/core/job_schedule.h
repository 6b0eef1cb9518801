/*
 * Decides which of a worker's background jobs run in a tick, and for how long. node/jobs.c has the
 * table of jobs, and node/loop.c runs them.
 *
 * A worker ticks at the pace of the job that asks for the quickest one. But a tick runs only the
 * jobs that are due by their own pace or pause, in the order of the table:
 *
 *      tick         | | | | | | | | | | | | | | | | | | | | | | | | | | |    0.75 ms apart
 *      expiry       x x x x x x x x x x x x x x x x x x x x x x x x x x x    is hurried
 *      links        x                         x                         x    pauses for 10 ms
 *
 * Each due job makes one step, however late the tick is, so no timeout waits for another job. A job
 * with a slice goes on until its deadline. The deadlines share TICK_US, and the hurried jobs have
 * the first claim to that time. They take turns at claiming first. In a node beyond its limit,
 * those that free its memory claim before the others.
 *
 * Pure: times are arguments, in microseconds of the monotonic clock. One thread: the worker.
 */
#ifndef TORC_NODE_CORE_JOB_SCHEDULE_H
#define TORC_NODE_CORE_JOB_SCHEDULE_H

#include "node/core/stats/worker_stats.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

#define TICK_US 1000 /* for all slices of a tick: a command may have to wait so long */

/* How often a job asks to run. Each value is the time between two steps, in microseconds. */
enum job_pace {
    PACE_HURRIED = 750, /* it is behind. Its slice must leave the clients a part of this time */
    PACE_QUICK = 5000,
    PACE_BUSY = 10000, /* it has regular work, or somebody waits for it */
    PACE_SLOW = 40000,
    PACE_IDLE = 100000, /* a worker ticks so often in any case, unless its node rests */
    PACE_NONE = 500000, /* it asks for nothing. The workers of a resting node tick so often */
};

enum job_workers { EVERY_WORKER, FIRST_WORKER };

/* A row of the table. A row without a name ends the table. */
struct job {
    const char *name; /* as INFO and the metrics show it */
    enum job_workers workers;
    /* Unless it asks for a quicker pace, it runs in the first tick after this pause. It causes no
     * tick for that. 0 = it runs only while it asks. */
    uint32_t pause_ms;
    /* When it wants to run. NULL = it never asks. Each round of the loop calls this. */
    enum job_pace (*pace)(const struct worker *worker);

    /* A job has one of these two steps. With neither it only keeps the loop turning, for work that
     * each round does. No slot lock is held. */
    void (*step)(struct worker *worker, uint64_t now_ms);
    /* It does some work even if the deadline has passed already. */
    void (*sliced_step)(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
    uint32_t slice_us; /* the most time for a sliced step; it also bounds the share of the CPU */

    bool frees_memory;         /* of its own node */
    const char *latency_event; /* under which LATENCY shows a long step; or NULL */
};

/* What a worker remembers from tick to tick. Zeroed = no job has run yet. */
struct job_schedule {
    uint64_t was_due_us[JOBS_MAX]; /* when each job's last step was due */
    size_t first_claim;            /* the row from which the next tick hands out its time */
};

struct tick {
    /* Set by the caller. */
    const struct job *jobs;
    struct job_schedule *schedule;
    const struct worker *worker; /* only passed on to the jobs' `pace` */
    bool is_first_worker;
    bool is_beyond_limit; /* the process is larger than --memory */
    uint64_t began_us;

    /* Zeroed by the caller. */
    size_t next;                  /* the row that tick_next looks at first */
    uint16_t claims_us[JOBS_MAX]; /* the time that is set aside for each job */
    uint32_t claimed_us;          /* their sum from `next` on */
};

static inline bool job_has_step(const struct job *job)
{
    return job->step != NULL || job->sliced_step != NULL;
}

/* Always inlined, so that the compiler can also inline the function of a constant row. */
static inline __attribute__((always_inline)) enum job_pace
job_pace(const struct job *job, const struct worker *worker, bool is_first_worker)
{
    const bool asks = job->pace != NULL && (job->workers == EVERY_WORKER || is_first_worker);
    return asks ? job->pace(worker) : PACE_NONE;
}

void tick_begin(struct tick *tick);
/* The next job that is due, or NULL. The caller must run its step. Sets *deadline_us, which may
 * have passed already. */
const struct job *tick_next(struct tick *tick, uint64_t now_us, uint64_t *deadline_us);

#endif
