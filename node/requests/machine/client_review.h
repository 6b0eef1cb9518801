/*
 * CLIENT KILL, CLIENT UNBLOCK and a change of users only mark their clients. The clients' workers
 * act on the marks in a *review*. The command is answered when those reviews are complete, so that
 * no later command can still serve such a client.
 *
 *      any thread: mark, ask ──► the worker: begin, close or unblock, end ──► complete
 *
 * A review is complete when the blocking commands of its clients have ended, and other nodes know
 * which writes are withdrawn (abandon.h). Each worker numbers its reviews.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_CLIENT_REVIEW_H
#define TORC_NODE_REQUESTS_MACHINE_CLIENT_REVIEW_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

struct answer;
struct client_review;
struct connection;
struct node;
struct request;
struct worker;

/* NULL without memory. */
struct client_review *client_review_create(struct worker *worker) TORC_MUST_USE;
/* After the worker's loop has ended, and no answer is left. NULL is allowed. */
void client_review_destroy(struct client_review *review);

/* ---- any thread ---- */

/* Asks the worker for a review, and returns its number. Unless `answer` is NULL, it is not sent
 * before that review is complete. */
uint64_t client_review_ask(struct worker *worker, struct answer *answer);
/* The control thread is woken when this becomes true. */
bool client_review_is_complete(const struct worker *worker, uint64_t number);
/* How long a review waits at most for another node, or for a long command. */
uint64_t client_review_limit_ms(const struct node *node);

/* ---- the worker ---- */

/* Call them before and after the worker looks at the marks of all its clients. */
void client_review_begin(struct worker *worker);
void client_review_end(struct worker *worker);
/* No review is complete while this request is under way, up to the limit. */
void client_review_await(struct request *request);
/* Withdraws the requests of a killed client. Call it before the connection is closed. */
void client_review_withdraw(struct connection *connection);

#endif
