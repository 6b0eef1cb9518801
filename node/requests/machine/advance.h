/*
 * The state machine of requests; request.h has the states and the reasons to wait. Each function
 * here is an event: it ends the request's wait, and advances the request until it has to wait again
 * or the requester has the reply. The request may be freed by then, so the caller must not touch it
 * afterwards. One thread: the request's worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ADVANCE_H
#define TORC_NODE_REQUESTS_MACHINE_ADVANCE_H

#include "node/requests/machine/blocking_state.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>
#include <stdint.h>

/* Executes the request here if this node serves its slot, and forwards it otherwise. */
void request_start(struct request *request);
/* The request has its reply. Delivers the reply as soon as the replicas have acknowledged. */
void request_finish(struct request *request);
/* As request_finish, for a request whose reads were not tracked where it was executed. The client
 * must then not cache them. */
void request_finish_untracked(struct request *request);
/* Fails the request: each of its replies is replaced by this error. */
void request_fail(struct request *request, const char *error);
/* Takes the result of a request that was forwarded in a bundle: see `done` in bus/link.h. */
void request_take_response(struct request *request, int result, const struct frame *frame);
/* A helper or a transaction's coordinator returns the request, with its reply or unexecuted. */
void request_returned(struct request *request, bool executed);
/* True for a part of a command on all nodes whose node is no longer up in the worker's view. Such a
 * part fails at once, and gather.c decides what becomes of the command. */
bool request_has_lost_node(const struct request *request);
/* For the worker's links: see abandon.h. */
bool request_sent_is_abandoned(const struct link_request *sent);

/* ---- blocking commands ---- */

/* Ends the wait early, unless it is already over. If the command waits at another node, asks that
 * node to return it. */
void blocking_end_early(struct request *request, enum unblock_reason reason);
/* Takes a client's blocking command out of its slots and starts it again. The command keeps its
 * seniority in the queues. */
void blocking_recall(struct request *request);
/* Call it after a node request (blocking.h) was executed in this node's slots. The reply may be
 * delivered while the request still waits in some of them. The requester must then call
 * blocking_abandon. */
void blocking_executed_in_slots(struct request *request);
/* Cancels a blocking command whose requester is gone. */
void blocking_abandon(struct request *request);
/* Resumes the worker's blocking commands that were served, or were removed from their queues. */
void blocking_collect(struct worker *worker);

/* ---- all of a worker's requests ---- */

/* Call after a newer view came. Recalls requests sent to nodes that no longer lead the slot, and
 * sends them to the new primaries. */
void requests_follow_view(struct worker *worker);
/* Call it when this node does not serve the slot. If another node leads the slot, and no helper
 * or coordinator here has a request for it, worker_known_primary then names that node. */
void requests_learn_route(struct worker *worker, uint16_t slot);
/* A zone read in that slot has come back, with or without a reply: see zone_read.h. */
void request_end_zone_read(const struct request *whole, uint16_t slot);
/* Delivers the replies that the replicas have acknowledged. */
void requests_check_acks(struct worker *worker);
/* Retries the held requests, and fails the requests whose deadline has passed. */
void requests_tick(struct worker *worker, uint64_t now_ms);
/* If requests are held for this slot, has the worker retry them without waiting for a tick. */
static inline void requests_retry_slot(struct worker *worker, uint16_t slot)
{
    if (worker->held_count[slot] > 0) {
        atomic_store(&worker->view_came, true);
    }
}
/* The same for the held requests of all slots. */
static inline void requests_retry_held(struct worker *worker)
{
    if (worker->waits.held != NULL) {
        atomic_store(&worker->view_came, true);
    }
}
/* When the worker ends: fails the requests that are held or wait for replicas. */
void requests_abandon(struct worker *worker);

#endif
