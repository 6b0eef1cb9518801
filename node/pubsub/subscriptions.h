/*
 * What one client has subscribed to. One thread: the client's worker.
 */
#ifndef TORC_NODE_PUBSUB_SUBSCRIPTIONS_H
#define TORC_NODE_PUBSUB_SUBSCRIPTIONS_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/core/sessions/session.h"
#include "ring/interest/interest.h"

#include <stddef.h>
#include <stdint.h>

struct connection;
struct request;

/* Call listening_begin first. `request` will carry the confirmation; NULL if the confirmation is
 * sent at once. 0, TORC_EEXIST (already subscribed), TORC_ENOMEM. */
int subscriptions_add(struct connection *connection, enum listen_kind kind, struct bytes name,
                      const struct request *request) TORC_MUST_USE;
/* True if the client has a confirmed subscription, and so must miss no message. */
bool subscriptions_are_confirmed(const struct connection *connection);
/* Does nothing if the client is not subscribed. */
void subscriptions_remove(struct connection *connection, enum listen_kind kind, struct bytes name);
/* The name of the oldest subscription of that kind; data NULL = none. Borrowed until it is
 * removed. */
struct bytes subscriptions_first(const struct connection *connection, enum listen_kind kind);
/* True if the ACL of the client's user permits all its subscriptions. */
bool subscriptions_are_permitted(struct connection *connection);
/* Ends all of the client's subscriptions. */
void subscriptions_end(struct connection *connection);
/* The count for replies, as in Redis: channels and patterns together, shard channels separately. */
uint64_t subscriptions_shown(const struct session *session, enum listen_kind kind);

#endif
