/*
 * Clients that wait at the Sentinel port for +switch-master. They are not those of pubsub/: each
 * one gets its own message, and none must get what applications publish. One thread: the client's
 * worker.
 */
#ifndef TORC_NODE_SENTINEL_SUBSCRIBERS_H
#define TORC_NODE_SENTINEL_SUBSCRIBERS_H

#include "node/resp/reply.h"

#include <stdbool.h>

struct connection;
struct prepared;
struct session;
struct worker;

/* Executes SUBSCRIBE, PSUBSCRIBE, UNSUBSCRIBE or PUNSUBSCRIBE. False: it is another command. */
bool subscribers_execute(struct connection *connection, const struct prepared *prepared,
                         struct reply_writer *writer) TORC_MUST_USE;
/* Ends the session's subscriptions, if it has any. */
void subscribers_forget(struct session *session);
/* After a newer view came: notifies those who have another master now. */
void subscribers_follow_view(struct worker *worker);

#endif
