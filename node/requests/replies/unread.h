/*
 * Replies that clients have not read yet. A client that leaves too much unread is served no further
 * until it has read; one that exceeds client-output-buffer-limit is disconnected. All clients of
 * the node share a total. One thread: the connection's worker.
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
/* The same without the check, for a long reply: others must see it before it is sent. */
void unread_count(struct connection *connection);
/* True if a message of that size may be added to the output. Otherwise the client leaves too much
 * unread, and is disconnected soon. */
bool unread_has_room(struct connection *connection, size_t size) TORC_MUST_USE;
/* True if the client has replies to read, and has read none for 0.1 to 0.2 s. */
bool unread_has_stopped(const struct connection *connection);
/* Before the connection is freed. */
void unread_forget(struct connection *connection);
/* True if a client that has left `unread` bytes may have another request executed. */
bool unread_allows(const struct node *node, size_t unread);
/* Disconnects clients that are above their soft limit for too long. If all clients together have
 * left too much for --memory, disconnects the one with the most; and those that have stopped
 * reading, if other replies starve for their memory. Call it regularly. */
void unread_tick(struct worker *worker, uint64_t now_ms, void (*disconnect)(struct connection *));

#endif
