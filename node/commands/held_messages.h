/*
 * Holds back the messages of a PUBLISH in a script or a transaction. They are collected in
 * worker->messages. If the commands are undone, messages_cut drops their messages. Otherwise the
 * messages travel with the reply to the client's node, which publishes them and then replies
 * (pubsub/publish.h).
 */
#ifndef TORC_NODE_COMMANDS_HELD_MESSAGES_H
#define TORC_NODE_COMMANDS_HELD_MESSAGES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/codec.h"
#include "ring/interest/interest.h"

#include <stdbool.h>
#include <stddef.h>

enum message_source {
    MESSAGE_PUBLISHED,   /* by a client */
    MESSAGE_OWN_EVENT,   /* a keyspace event of this node */
    MESSAGE_OTHER_EVENT, /* a keyspace event of another node */
};

struct message {
    enum listen_kind kind;      /* a channel or a shard channel */
    enum message_source source; /* message_write leaves the source out */
    struct bytes channel, payload;
};

void message_write(struct buf *messages, const struct message *message);
/* Borrowed from the messages. False: there is none left. */
bool message_next(struct reader *messages, struct message *out) TORC_MUST_USE;

/* Drops what came after the first `size` bytes. */
static inline void messages_cut(struct buf *messages, size_t size)
{
    messages->end = messages->start + size;
}
/* Also true if the first message was lost for lack of memory, so that messages_move notices
 * that. */
static inline bool messages_exist(const struct buf *messages)
{
    return buf_size(messages) > 0 || messages->failed;
}
/* Moves the messages after the first `size` bytes to the end of another list. Aborts the process if
 * memory has run out, because subscribers would miss messages without knowing it. */
void messages_move(struct buf *messages, size_t size, struct buf *to);

/* Between nodes, messages travel behind their reply: docs/internals/protocol.md, "Messages". */
#define MESSAGES_END 'M' /* a reply alone ends with a line feed */

void messages_attach(struct buf *reply, struct bytes messages);
static inline bool messages_are_attached(const struct buf *reply)
{
    return buf_size(reply) > 0 && buf_tail(reply)[-1] == MESSAGES_END;
}
/* Moves attached messages to the end of a list. Leaves a malformed reply as it is. */
void messages_detach(struct buf *reply, struct buf *to);

#endif
