/*
 * The subscriptions of clients at the Sentinel port. They are kept apart from pubsub/, because each
 * client gets events of its own (sentinel_events.h), and must not get what applications publish.
 * One thread: the client's worker.
 */
#ifndef TORC_NODE_SENTINEL_SUBSCRIBERS_H
#define TORC_NODE_SENTINEL_SUBSCRIBERS_H

#include "base/limits.h"
#include "node/resp/reply.h"

#include <stdbool.h>

struct connection;
struct prepared;
struct session;
struct view;
struct view_node;

#define SUBSCRIBER_MASTER_SIZE (HOST_SIZE_MAX + sizeof(" 65535"))

/* Executes SUBSCRIBE, PSUBSCRIBE, UNSUBSCRIBE or PUNSUBSCRIBE. False: it is another command. */
bool subscribers_execute(struct connection *connection, const struct prepared *prepared,
                         struct reply_writer *writer) TORC_MUST_USE;
/* Ends the session's subscriptions, if it has any. */
void subscribers_forget(struct session *session);

/* The view by which a subscriber knows its masters; NULL = none. Borrowed until the next call of
 * subscribers_note_told, which retains `view`. */
const struct view *subscribers_told(const struct session *session);
void subscribers_note_told(struct session *session, const struct view *view);
/* Writes "host port", as events name a master. `master` may be NULL. */
void subscribers_format_master(char out[SUBSCRIBER_MASTER_SIZE], const struct view_node *master,
                               bool tls);
/* Writes a message for each of the subscriber's subscriptions that matches the channel. */
void subscribers_write(struct reply_writer *writer, const struct session *session,
                       const char *channel, const char *text);

#endif
