/*
 * The memory of a worker's operations. Those that have ended are kept with their small buffers, so
 * that forwarding a request, or waiting for a replica, allocates nothing. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_OPERATION_POOL_H
#define TORC_NODE_REQUESTS_OPERATION_POOL_H

#define OPERATION_BUFFER_KEPT 2048 /* larger buffers are freed */

struct operation;
struct worker;

/* A zeroed operation, whose empty buffers may have memory. NULL if there is no memory. */
struct operation *operation_pool_take(struct worker *worker);
/* The operation owns nothing but its buffers and its answer. */
void operation_pool_give(struct worker *worker, struct operation *operation);
/* Frees the spare operations. */
void operation_pool_clear(struct worker *worker);

#endif
