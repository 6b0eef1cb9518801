/*
 * Delivers messages to the clients of this node. The calling worker writes to its own clients, and
 * posts the message to other workers that have some. Messages of one worker arrive in their order.
 */
#ifndef TORC_NODE_PUBSUB_DELIVERY_H
#define TORC_NODE_PUBSUB_DELIVERY_H

#include "node/commands/messages.h"
#include "node/os/mailbox.h"

#include <stddef.h>

struct worker;

/* What a worker finds in its mailbox. */
struct pubsub_mail {
    struct mail mail;                                              /* must be first */
    void (*open)(struct worker *worker, struct pubsub_mail *mail); /* takes it over */
};

/* Returns how many subscriptions it goes to. */
size_t deliver_here(struct worker *worker, const struct message *message);
/* Delivers what has come while the node had no lease, if that is back in the same term. */
void deliver_withheld(struct worker *worker);

#endif
