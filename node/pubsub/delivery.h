/*
 * Delivers messages to the clients of this node. The calling worker writes to its own clients, and
 * posts the message to the other workers that have subscribers. Messages from one worker arrive in
 * order.
 */
#ifndef TORC_NODE_PUBSUB_DELIVERY_H
#define TORC_NODE_PUBSUB_DELIVERY_H

#include "node/commands/held_messages.h"
#include "node/os/mailbox.h"

#include <stddef.h>
#include <stdint.h>

struct worker;

/* What a worker finds in its mailbox. */
struct pubsub_mail {
    struct mail mail;                                              /* must be first */
    void (*open)(struct worker *worker, struct pubsub_mail *mail); /* takes the mail over */
};

#define ALL_SUBSCRIPTIONS UINT64_MAX

/* Delivers the message to the subscriptions that this node has now, except those with a number
 * above `last_subscription`. Returns how many subscriptions match the channel. */
size_t deliver_here(struct worker *worker, const struct message *message,
                    uint64_t last_subscription);
/* Delivers the messages that came while the node had no lease, if the lease is back in the same
 * term. */
void deliver_withheld(struct worker *worker);

#endif
