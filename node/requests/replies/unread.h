/*
 * Limits the output that clients have not read yet. While a client has too much unread output, its
 * next commands are not executed. A client above client-output-buffer-limit is disconnected. All
 * clients of the node also share a total limit. A socket holds little of that output, unless others
 * wait for its memory, or the output is messages. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_UNREAD_H
#define TORC_NODE_REQUESTS_REPLIES_UNREAD_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;
struct node;
struct worker;

/* Notes how much of the connection's output is unread now. False: that is more than the client's
 * class allows, and the connection must be closed. */
bool unread_note(struct connection *connection) TORC_MUST_USE;
/* As unread_note, without the check. For a long reply, whose memory must count before it is
 * sent. */
void unread_count(struct connection *connection);
/* True if a message of that size may be added to the output. Otherwise the client leaves too much
 * unread, and is disconnected soon. */
bool unread_has_room(struct connection *connection, size_t size) TORC_MUST_USE;
/* Soon disconnects a client that is about to miss a message. `why` is for the log. */
void unread_close(struct connection *connection, const char *why);
/* True if the client has replies to read, and has read none for 0.1 to 0.2 s. */
bool unread_has_stopped(const struct connection *connection);
/* Call it before the connection is freed. */
void unread_forget(struct connection *connection);
/* False: each client must read all its replies before its next request is executed. */
bool unread_may_grow(const struct node *node);
/* True if the client has read enough to have another request executed. */
bool unread_allows(const struct connection *connection);
/* Disconnects clients that stay above their soft limit for too long. If all unread output together
 * is too much for --memory, disconnects the client with the most. Also disconnects clients that
 * have stopped reading, if other replies wait for that memory. Call it regularly. */
void unread_tick(struct worker *worker, uint64_t now_ms, void (*disconnect)(struct connection *));

#endif
