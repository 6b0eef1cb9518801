/*
 * Limits how many transactions with scripts a worker coordinates at once, because each suspended
 * script occupies a stack and a Lua engine. The admitted transactions are called *open*. The others
 * wait in a queue before they lock any slot, so an open transaction never waits for a queued one.
 * One thread: the worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_OPEN_SCRIPTS_H
#define TORC_NODE_TRANSACTIONS_COMMIT_OPEN_SCRIPTS_H

#include "node/core/scripts/script_run.h"
#include "node/transactions/plan/transaction_plan.h"

#define LONG_SLOTS_MAX 2

struct coordinator;

/* One for each worker. Zeroed = no scripts. */
struct open_scripts {
    unsigned count;
    struct coordinator *queue; /* the oldest first */
    uint64_t moved_ms; /* roughly when an open transaction last committed, or moved up in the queue
                          of a slot; monotonic clock */
};

/* One for each coordinator. Zeroed = not begun. */
struct script_progress {
    enum { SCRIPTS_NONE, SCRIPTS_QUEUED, SCRIPTS_OPEN } state;
    struct open_scripts *all;  /* while it is open */
    struct script_watch watch; /* lets SCRIPT KILL find the script while it is open */
    uint64_t steps, steps_max; /* steps that have replied: in this attempt, and at most in any */
    bool was_long;             /* in some round */
    bool stays_long;           /* in all rounds from now on */
    uint16_t long_slots[LONG_SLOTS_MAX]; /* where a step has taken long */
    unsigned long_slot_count;
};

/* Opens or queues a transaction whose plan has scripts. If the state becomes SCRIPTS_QUEUED, the
 * caller appends the transaction to the queue. */
void open_scripts_add(struct open_scripts *all, struct coordinator *self);
/* Removes the first queued transaction and returns it, if it can be opened now or its deadline has
 * passed. Otherwise NULL. */
struct coordinator *open_scripts_next(struct open_scripts *all, uint64_t now_ms);
/* Call it when a transaction has ended. */
void open_scripts_remove(struct open_scripts *all, struct coordinator *self);

/* Call these for any transaction when an attempt begins, when a step replies, and when a step is
 * too long for a worker. */
void open_script_note_attempt(struct script_progress *progress);
void open_script_note_step(struct coordinator *self);
void open_script_note_long_step(struct script_progress *progress, uint16_t slot);
/* Call it when any transaction waits for a slot whose holders make progress. */
void open_script_note_moving_up(struct script_progress *progress);
/* Call it with each result of plan_next. Chooses whether workers or helpers run the next round. */
void open_script_follow(struct coordinator *self, enum plan_state state);

/* SCRIPT KILL spares a script that is only waiting for another transaction. */
static inline void open_script_set_waiting(struct script_progress *progress, bool is_waiting)
{
    atomic_store_explicit(&progress->watch.is_waiting, is_waiting, memory_order_relaxed);
}

static inline bool open_script_is_killed(const struct script_progress *progress)
{
    return atomic_load_explicit(&progress->watch.kill, memory_order_relaxed);
}

#endif
