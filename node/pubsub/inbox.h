/* Receives the batches of pub/sub messages that other nodes send (outbox.h), and delivers each
 * batch once. The receiving command is in inbox.c. */
#ifndef TORC_NODE_PUBSUB_INBOX_H
#define TORC_NODE_PUBSUB_INBOX_H

struct pubsub;

void inbox_destroy(struct pubsub *pubsub);

#endif
