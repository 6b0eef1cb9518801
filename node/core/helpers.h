/*
 * Helpers are background threads for long work, such as a command on millions of members, which
 * would keep all clients of a worker waiting. The worker posts a task, a helper runs it, and the
 * worker finishes it:
 *
 *   worker: helpers_post ──► helper: run ──► the same worker: done
 *
 * To the code that it runs, a helper is a worker without clients and sockets.
 */
#ifndef TORC_NODE_CORE_HELPERS_H
#define TORC_NODE_CORE_HELPERS_H

#include "base/attributes.h"
#include "base/limits.h"
#include "node/os/mailbox.h"

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* A node has as many helpers as workers, within these bounds. So many long tasks can run at once;
 * others queue. */
#define HELPERS_MIN 4
#define HELPERS_MAX WORKERS_MAX

struct task {
    uint16_t slot; /* two tasks on one slot do not run at once; SLOT_COUNT = on none */
    bool waits;    /* it waits for slots that other tasks hold: only one such task runs at once */
    /* With `waits`: the task is part of a transaction. Another waiting task may be waiting for that
     * transaction, so one of each kind may run at once. */
    bool in_transaction;
    bool endless; /* may never end (a script, or waits for one); such tasks leave one helper free */
    bool refusable;  /* see helpers_refuse */
    bool is_awaited; /* by a client: a helper with the workers' priority gets it, if one is idle */
    /* Set only if the task just reads, also by `run`: see helpers_task_is_abandoned. Borrowed. */
    const _Atomic bool *is_abandoned;
    /* `stopping`: the node is stopping, so do not begin long work. */
    void (*run)(struct task *task, struct worker *helper, bool stopping);
    void (*done)(struct task *task); /* takes the task over */
    bool refused;                    /* for `done`: the task was not run; see helpers_refuse */
    /* private to helpers.c */
    struct worker *worker; /* NULL: see helpers_share */
    bool is_out;           /* a shared task waits or runs */
    uint64_t posted_ms;    /* monotonic clock */
    struct task *next;
    struct mail mail;
};

/* A `done` that only frees the task, which must be at the start of its allocation. */
void task_free(struct task *task);

struct helpers;

/* `workers` are the helpers' own, `count` of them; borrowed. NULL if there is no memory. */
struct helpers *helpers_create(struct worker **workers, unsigned count);
void helpers_destroy(struct helpers *helpers);
/* 0, or TORC_EIO: a thread cannot be started. */
int helpers_start(struct helpers *helpers) TORC_MUST_USE;
/* Waits for the running tasks. Tasks that have not begun run with `stopping` set. */
void helpers_stop(struct helpers *helpers);

/* True if a task would begin at once. `helpers` may be NULL. */
bool helpers_are_free(struct helpers *helpers);
/* The task belongs to the helpers until it is done. */
void helpers_post(struct worker *worker, struct task *task);
/* For a helper: offers a part of its work to another helper. No helper may be free, so the caller
 * must be able to do that part too. `done` is not called. */
void helpers_share(const struct worker *helper, struct task *task);
/* Ends helpers_share: cancels the task if it has not begun, or waits until it has run. */
void helpers_take_back(const struct worker *helper, struct task *task);
/* For a helper whose task has `waits`: the task will wait for no transaction any more, so the next
 * task with `waits` may begin. */
void helpers_end_waits(const struct worker *helper);
/* For a helper: when its task was posted; monotonic clock. */
uint64_t helpers_posted_ms(const struct worker *helper);
/* True once nobody waits for the read that this helper runs. The read should then stop, and may
 * reply anything. Never true for a task that may write, nor on a worker. */
bool helpers_task_is_abandoned(const struct worker *helper);
/* Has the worker call task->done in the next round of its loop, without a helper, so that other
 * clients are served first. A caller on another thread must wake the worker. */
void helpers_yield(struct worker *worker, struct task *task);
/* Sleeps on a helper that waits for something. The watchdog counts that as progress. */
void helpers_sleep(struct worker *helper, long duration_ns);
/* Calls `done` for the worker's tasks that have run. */
void helpers_collect(struct worker *worker);
/* Cancels the worker's refusable tasks that were posted before that time, and that other tasks
 * still keep from starting. Their `done` is called with `refused` set. */
void helpers_refuse(struct worker *worker, uint64_t posted_before_ms);
/* One helper's part of a memory allowance that is meant for each of HELPERS_MIN helpers: less while
 * more of them run. Any thread. `helpers` may be NULL. */
int64_t helpers_divide(const struct helpers *helpers, int64_t allowance);
/* How many tasks the workers have posted. Any thread. `helpers` may be NULL. */
uint64_t helpers_task_count(const struct helpers *helpers);
/* True while a task waits or runs that was posted at that time or earlier; monotonic clock. Any
 * thread. */
bool helpers_have_task_from(struct helpers *helpers, uint64_t posted_ms);
/* True if no helper is running a task. Any thread. */
bool helpers_are_idle(struct helpers *helpers);

#endif
