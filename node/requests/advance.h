/*
 * The state machine of requests: see operation.h for the states and the reasons to wait. Each
 * function here is an event. It ends the request's wait, and moves it on until it has to wait again
 * or its asker has the reply. So the caller must not touch the request afterwards. One thread: the
 * request's worker.
 */
#ifndef TORC_NODE_REQUESTS_ADVANCE_H
#define TORC_NODE_REQUESTS_ADVANCE_H

#include "node/requests/blocked.h"
#include "node/requests/operation.h"

#include <stdbool.h>
#include <stdint.h>

/* It is to be executed: here if this node serves its slot, else by the node that does. */
void operation_start(struct operation *operation);
/* It has its reply, which is delivered as soon as the replicas have acknowledged. */
void operation_finish(struct operation *operation);
/* The same if it was executed where its reads are not noted for the client, which then must not
 * cache them. */
void operation_finish_untracked(struct operation *operation);
/* It gets this error instead of each of its replies. */
void operation_fail(struct operation *operation, const char *error);
/* A helper or the coordinator of a transaction gives it back, with its reply or unexecuted. */
void operation_returned(struct operation *operation, bool executed);

/* ---- blocking commands ---- */

/* Ends the wait early, unless it is already over. If the command waits at another node, asks that
 * node to return it. */
void blocking_end_early(struct operation *operation, enum unblock_reason reason);
/* The asker is gone. */
void blocking_abandon(struct operation *operation);
/* Continues the worker's requests that were served, or taken out of their queues. */
void blocking_collect(struct worker *worker);

/* ---- all of a worker's requests ---- */

/* Call after a newer view came. Recalls requests sent to nodes that no longer lead the slot, and
 * sends them to the new leaders. */
void operations_follow_view(struct worker *worker);
/* Delivers those that the replicas have acknowledged. */
void operations_check_acks(struct worker *worker);
/* Tries the held ones again, and fails those whose deadline has passed. */
void operations_tick(struct worker *worker, uint64_t now_ms);
/* The same soon, not at the next tick, if any are held for this slot. */
static inline void operations_retry_slot(struct worker *worker, uint16_t slot)
{
    if (worker->held_count[slot] > 0) {
        atomic_store(&worker->view_came, true);
    }
}
/* When the worker ends: fails those that are held or wait for replicas. */
void operations_abandon(struct worker *worker);

#endif
