/*
 * Keeps the replies to one client in the order of its requests. Replies that a batch can give at
 * once are collected in the worker's chunk. A reply that must wait is a request in the
 * connection's queue, and everything after it waits there too.
 *
 * A client's messages leave in the same order. When a reply and all before it are complete, its
 * request joins worker->waits.publishers (pubsub/publish.h). The reply leaves once the
 * subscribers' nodes have the messages. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_REPLIES_H
#define TORC_NODE_REQUESTS_REPLIES_REPLIES_H

#include "base/buf.h"
#include "node/requests/machine/asker.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;
struct request;
struct worker;

extern const struct asker client_asker;

#define REPLIES_SENT_MIN (16u * 1024) /* such chunks are sent without copying */

/* Ends the present chunk: what follows on this connection is queued behind it. */
void replies_seal(struct connection *connection);
/* Seals the chunk, then queues a request whose reply comes next. */
void replies_push(struct connection *connection, struct request *request);
/* True if a message of the request under way would overtake none, if it were published now. */
bool replies_may_publish(const struct connection *connection);
/* Takes the messages, and has them published although no client of this node waits for that. */
void replies_publish_unasked(struct worker *worker, struct buf *messages);
/* Moves completed replies to the output, up to the first one that is missing. */
void replies_advance(struct connection *connection);
/* Sends a message that is not a reply. It goes behind the replies to all commands executed so far,
 * but does not wait for a blocked command. Takes the bytes out of the buffer. */
void replies_tell(struct connection *connection, struct buf *message);
/* The same for bytes that stay the caller's. */
void replies_tell_bytes(struct connection *connection, struct bytes message);
/* Sends such messages to the next few clients. A message may go to thousands; while they have their
 * turn, others are served, and further messages join those that wait: one call sends them all. */
void replies_flush_pushes(struct worker *worker);
/* Before the connection is freed. */
void replies_forget_pushes(struct connection *connection);

#endif
