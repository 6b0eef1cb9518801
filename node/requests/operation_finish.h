/*
 * Between the two halves of operation.h: operation.c gets an operation executed, and
 * operation_finish.c holds its reply back until the replicas have acknowledged.
 */
#ifndef TORC_NODE_REQUESTS_OPERATION_FINISH_H
#define TORC_NODE_REQUESTS_OPERATION_FINISH_H

#include "node/requests/operation.h"

static inline uint64_t operation_timeout_ms(const struct worker *worker)
{
    return atomic_load_explicit(&worker->node->config.proxy_timeout_ms, memory_order_relaxed);
}

/* Hands the reply to the asker. */
void operation_deliver(struct operation *operation);
/* Ends the operations that have waited too long for acknowledgements. */
void operations_expire_waiting(struct worker *worker, uint64_t now_ms);
/* Fails all that wait for them. */
void operations_abandon_waiting(struct worker *worker);

#endif
