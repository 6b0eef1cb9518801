/*
 * A transaction is one call whose request has several commands: MULTI, the program's commands, and
 * EXEC. No other call comes between them, so a transaction can use a shared connection. It has no
 * request ID, and so is sent again only if it was certainly not executed, or only reads.
 *
 * Watched keys belong to a connection. So a WATCH takes a dedicated connection, and *reserves* it
 * for the call that names this WATCH in `watch`. That call fails with TORC_ESTALE, unexecuted, if
 * the connection was lost or if the call would need a retry. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_TRANSACTION_H
#define TORC_CLIENT_ENGINE_TRANSACTION_H

#include "client/engine/call.h"

/* Computes the route of all its commands and its watched keys together. 0 or TORC_ENOMEM. */
int transaction_route(struct torc *handle, const struct call *call,
                      struct request_route *out) TORC_MUST_USE;
/* Takes over the reply to MULTI or to a queued command. */
void transaction_take_queued(struct call *call, redisReply *reply);
/* Takes over the reply to EXEC, and returns the reply that stands for the whole transaction: the
 * first refusal, if there was one. NULL: the call has an error instead, and must not be retried. */
redisReply *transaction_final_reply(struct call *call, redisReply *exec);

/* The connection that this WATCH has reserved. NULL if the reservation has ended. */
struct connection *transaction_find_reserved(const struct torc *handle, const struct call *watch);
/* Closes that connection, if it is still reserved. Call this before the WATCH is released. */
void transaction_end_watch(struct torc *handle, const struct call *watch);

#endif
