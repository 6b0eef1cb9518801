/*
 * Transactions with scripts, at their coordinator. A suspended script has a stack and a Lua engine,
 * so only some are *open* at a time. The others wait in a queue before they take any slot: an open
 * one never waits for them. One thread: the worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_OPEN_SCRIPTS_H
#define TORC_NODE_TRANSACTIONS_OPEN_SCRIPTS_H

#include "node/core/script_run.h"
#include "node/transactions/plan.h"

#define LONG_SLOTS_MAX 2

struct coordinator;

/* Of a worker. Zeroed = none. */
struct open_scripts {
    unsigned count;
    struct coordinator *queue; /* the oldest first */
    uint64_t committed_ms;     /* about when an open one did so last; monotonic clock */
};

/* Of a coordinator. Zeroed = it has not begun. */
struct script_progress {
    enum { SCRIPTS_NONE, SCRIPTS_QUEUED, SCRIPTS_OPEN } state;
    struct script_watch watch;           /* listed while it is open */
    uint64_t steps, steps_max;           /* that have replied: in this attempt; the most in any */
    bool was_long;                       /* in some round */
    bool stays_long;                     /* in all rounds from now on */
    uint16_t long_slots[LONG_SLOTS_MAX]; /* where a step has taken long */
    unsigned long_slot_count;
};

/* The transaction has its plan. If it becomes SCRIPTS_QUEUED, the caller appends it to the queue.
 */
void open_scripts_add(struct open_scripts *all, struct coordinator *self);
/* Takes a transaction out of the queue: one that is open now, or whose deadline has passed. NULL:
 * there is none. */
struct coordinator *open_scripts_next(struct open_scripts *all, uint64_t now_ms);
/* The transaction is over. */
void open_scripts_remove(struct open_scripts *all, struct coordinator *self);

/* Events of any transaction: an attempt begins, a step replies, a step is too long for a worker. */
void open_script_note_attempt(struct script_progress *progress);
void open_script_note_step(struct coordinator *self);
void open_script_note_long_step(struct script_progress *progress, uint16_t slot);
/* Call it with each result of plan_next. Chooses whether workers or helpers go on. */
void open_script_follow(struct coordinator *self, enum plan_state state);

/* A script that only waits for another transaction is not the one that SCRIPT KILL is meant for. */
static inline void open_script_set_waiting(struct script_progress *progress, bool is_waiting)
{
    atomic_store_explicit(&progress->watch.is_waiting, is_waiting, memory_order_relaxed);
}

static inline bool open_script_is_killed(const struct script_progress *progress)
{
    return atomic_load_explicit(&progress->watch.kill, memory_order_relaxed);
}

#endif
