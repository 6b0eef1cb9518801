/*
 * Decides what a reply, a failure or a timeout means for a call: it is answered, it fails, or it is
 * retried, here or at another node, now or later. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_OUTCOME_H
#define TORC_CLIENT_ENGINE_OUTCOME_H

#include "client/engine/handle.h"

/* The next reply of a connection has arrived; takes it over. */
void outcome_reply_received(struct torc *handle, struct connection *connection, redisReply *reply);
/* If the connection has failed and no thread reads or writes on it: closes it, and retries or fails
 * its calls. Otherwise does nothing. */
void outcome_connection_failed(struct torc *handle, struct connection *connection);
/* The call's slot has no owner that is up. */
void outcome_no_owner(struct torc *handle, struct call *call);
/* A retry cannot be sent yet. */
void outcome_postpone(struct torc *handle, struct call *call);
/* The circuit breaker of the call's node is open. */
void outcome_breaker_open(struct torc *handle, struct call *call, const struct node *node);
/* The deadline of the call, or of its current attempt, has passed. */
void outcome_timed_out(struct torc *handle, struct call *call, uint64_t now_ms);
/* The call's thread is cancelled. Ends the call as a timeout would, but blames no node. */
void outcome_withdraw(struct torc *handle, struct call *call);

#endif
