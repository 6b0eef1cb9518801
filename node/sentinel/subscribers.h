/*
 * Clients that subscribe to +switch-master at the Sentinel port. They are kept apart from pubsub/,
 * because each client gets a message of its own, and must not get what applications publish. One
 * thread: the client's worker.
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
/* Call it after each new view. Notifies the subscribers whose master has changed. */
void subscribers_follow_view(struct worker *worker);

#endif
