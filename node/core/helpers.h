/*
 * Threads for what takes long, such as a command on millions of members: a worker that did it would
 * keep all of its clients waiting. The worker posts a task; a helper runs it, and the worker ends
 * it:
 *
 *      worker: helpers_post ──► helper: run ──► the same worker: done
 *
 * To the code that it runs, a helper is a worker without clients and sockets.
 */
#ifndef TORC_NODE_CORE_HELPERS_H
#define TORC_NODE_CORE_HELPERS_H

#include "base/attributes.h"
#include "node/os/mailbox.h"

#include <stdbool.h>
#include <stdint.h>

struct node;
struct worker;

#define HELPERS 4 /* so many slots can be busy with something long at once; others queue */

struct task {
    uint16_t slot; /* two tasks on one slot do not run at once; SLOT_COUNT = on none */
    bool waits;    /* it waits for slots that other tasks hold: only one such task runs at once */
    /* With `waits`: another such task may be waiting for its transaction. So one of each kind runs.
     */
    bool in_transaction;
    bool endless; /* a script, which may never end, or waits for one: a helper is left for others */
    bool refusable; /* see helpers_refuse */
    /* `stopping`: the node ends; do not begin what takes long. */
    void (*run)(struct task *task, struct worker *helper, bool stopping);
    void (*done)(struct task *task); /* takes the task over */
    bool refused;                    /* done: it was not run, because a script does not end */
    /* for the helpers alone */
    struct worker *worker;
    uint64_t posted_ms; /* monotonic clock */
    struct task *next;
    struct mail mail;
};

/* `done` for a task at the start of an allocated block that owns nothing else. */
void task_free(struct task *task);

struct helpers;

/* `workers` are the helpers' own, HELPERS of them; borrowed. NULL if there is no memory. */
struct helpers *helpers_create(struct worker **workers);
void helpers_destroy(struct helpers *helpers);
/* 0, or TORC_EIO: a thread cannot be started. */
int helpers_start(struct helpers *helpers) TORC_MUST_USE;
/* Waits for what is running. Tasks that have not begun go back to their workers. */
void helpers_stop(struct helpers *helpers);

/* True if a task would begin at once. `helpers` may be NULL. */
bool helpers_are_free(struct helpers *helpers);
/* The task belongs to the helpers until it is done. */
void helpers_post(struct worker *worker, struct task *task);
/* The worker calls `done` in the next round of its loop, after it has served others. Another thread
 * has to wake it. */
void helpers_yield(struct worker *worker, struct task *task);
/* A helper waits a moment for something else. The watchdog takes that for progress. */
void helpers_sleep(struct worker *helper, long duration_ns);
/* Of the worker: ends the tasks that have run. */
void helpers_collect(struct worker *worker);
/* The same for refusable tasks that were posted before that time and still cannot begin, because
 * of what others do. */
void helpers_refuse(struct worker *worker, uint64_t posted_before_ms);
/* True if none of them runs a task. Any thread. */
bool helpers_are_idle(struct helpers *helpers);

#endif
