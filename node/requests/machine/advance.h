/*
 * The state machine of requests: see request.h for the states and the reasons to wait. Each
 * function here is an event. It ends the request's wait, and moves it on until it has to wait again
 * or its asker has the reply. So the caller must not touch the request afterwards. One thread: the
 * request's worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ADVANCE_H
#define TORC_NODE_REQUESTS_MACHINE_ADVANCE_H

#include "node/requests/machine/blocking_state.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stdint.h>

/* It is to be executed: here if this node serves its slot, else by the node that does. */
void request_start(struct request *request);
/* It has its reply, which is delivered as soon as the replicas have acknowledged. */
void request_finish(struct request *request);
/* The same if it was executed where its reads are not noted for the client, which then must not
 * cache them. */
void request_finish_untracked(struct request *request);
/* It gets this error instead of each of its replies. */
void request_fail(struct request *request, const char *error);
/* It was sent in a bundle, and this has become of it: see `done` in bus/link.h. */
void request_take_response(struct request *request, int result, const struct frame *frame);
/* A helper or the coordinator of a transaction gives it back, with its reply or unexecuted. */
void request_returned(struct request *request, bool executed);

/* ---- blocking commands ---- */

/* Ends the wait early, unless it is already over. If the command waits at another node, asks that
 * node to return it. */
void blocking_end_early(struct request *request, enum unblock_reason reason);
/* Makes a client's blocking command leave its slots and begin again, at its place in the queues. */
void blocking_recall(struct request *request);
/* A node request (blocking.h) was executed in the slots of this node. If it waits in any of them,
 * it may be delivered while it still does. Its asker must then call blocking_abandon. */
void blocking_executed_in_slots(struct request *request);
/* The asker is gone. */
void blocking_abandon(struct request *request);
/* Continues the worker's requests that were served, or taken out of their queues. */
void blocking_collect(struct worker *worker);

/* ---- all of a worker's requests ---- */

/* Call after a newer view came. Recalls requests sent to nodes that no longer lead the slot, and
 * sends them to the new leaders. */
void requests_follow_view(struct worker *worker);
/* Delivers those that the replicas have acknowledged. */
void requests_check_acks(struct worker *worker);
/* Tries the held ones again, and fails those whose deadline has passed. */
void requests_tick(struct worker *worker, uint64_t now_ms);
/* The same soon, not at the next tick, if any are held for this slot. */
static inline void requests_retry_slot(struct worker *worker, uint16_t slot)
{
    if (worker->held_count[slot] > 0) {
        atomic_store(&worker->view_came, true);
    }
}
/* When the worker ends: fails those that are held or wait for replicas. */
void requests_abandon(struct worker *worker);

#endif
