/*
 * Publishes the messages of this worker's clients: of PUBLISH, and of their scripts and
 * transactions, wherever these were executed. Only the client's node knows whether it has answered.
 * So it alone publishes, once, and replies when the subscribers' nodes have the messages.
 *
 * A node without a lease, or one that does not know yet what the clients of all others listen to,
 * keeps them until it does, in their order.
 */
#ifndef TORC_NODE_PUBSUB_PUBLISH_H
#define TORC_NODE_PUBSUB_PUBLISH_H

#include <stdbool.h>
#include <stdint.h>

struct message;
struct publishing;
struct worker;

/* True if this node knows of everybody who listens. */
bool publish_is_possible(const struct worker *worker);
/* Sends a message to all who listen, if that is so. `publishing`: see outbox_send. */
void publish_message(struct worker *worker, const struct message *message,
                     struct publishing *publishing);
/* Publishes for worker->waits.publishers, if it is possible; refuses those who have waited too
 * long. */
void publish_waiting(struct worker *worker, uint64_t now_ms);

#endif
