/*
 * Publishes the messages of this worker's clients: from PUBLISH, and from their scripts and
 * transactions, wherever those were executed. Only the client's node knows whether a request has
 * been answered or will be retried. So only that node publishes, once, and it replies when the
 * subscribers' nodes have the messages.
 *
 * While a node has no lease, or does not yet know the subscriptions of all other nodes, it keeps
 * the messages, in order.
 */
#ifndef TORC_NODE_PUBSUB_PUBLISH_H
#define TORC_NODE_PUBSUB_PUBLISH_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* True if this node has its lease, and knows the subscriptions of all other nodes. */
bool publish_is_possible(const struct worker *worker);
/* Publishes for the requests in worker->waits.publishers if possible, and fails those that have
 * waited too long, or all at a removed node. */
void publish_waiting(struct worker *worker, uint64_t now_ms);

#endif
