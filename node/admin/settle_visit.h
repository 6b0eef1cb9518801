/*
 * One worker's part in DEBUG SETTLE (settle.h). Only its worker may look at a request or use a
 * link, so the client's worker sends a *visit* there, again and again until nothing is pending.
 *
 *      sent ──► the worker looks at its queues ──► it pings each peer ──► back
 *
 * The functions are for the client's worker.
 */
#ifndef TORC_NODE_ADMIN_SETTLE_VISIT_H
#define TORC_NODE_ADMIN_SETTLE_VISIT_H

#include <stdbool.h>

struct buf;
struct request;
struct settle_visit;
struct worker;

/* NULL without memory. */
struct settle_visit *settle_visit_create(struct worker *worker);
/* A visit that is not back is freed by its worker. NULL is allowed. */
void settle_visit_release(struct settle_visit *visit);

/* Begins to wait for all that the worker has queued by now. The visit must be new, or done. */
void settle_visit_begin(struct settle_visit *visit);
/* Appends "; " and what the worker still waits for, and sends the visit again if it is back.
 * Appends nothing once the visit is done. */
void settle_visit_poll(struct settle_visit *visit, struct buf *pending);

/* True for the request of a DEBUG SETTLE that has no reply yet. */
bool settle_is_request(const struct request *request);

#endif
