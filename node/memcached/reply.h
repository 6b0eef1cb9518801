/* A reply of the node, as memcached_codec.c hands it to the protocol that translates it. */
#ifndef TORC_NODE_MEMCACHED_REPLY_H
#define TORC_NODE_MEMCACHED_REPLY_H

#include "base/buf.h"
#include "node/commands/item/item_format.h"
#include "node/resp/element.h"

/* Room for all that precedes the value in a translated reply, and for a number as the value. */
#define REPLY_HEAD_SIZE_MAX 768

enum reply_kind {
    REPLY_ITEM,
    REPLY_MISS,
    REPLY_ERROR, /* `text` is the error, such as "OOM ..." */
    REPLY_OTHER, /* `text` is the whole reply */
};

struct node_reply {
    enum reply_kind kind;
    struct bytes text;
    struct item_reply item; /* a long value may be cut short here */
    size_t value_size;
};

static inline bool reply_is_done(const struct node_reply *reply)
{
    return reply->kind == REPLY_ITEM && reply->item.status == ITEM_DONE;
}

/* `code` ends with a space. */
static inline bool reply_has_code(const struct node_reply *reply, const char *code)
{
    return reply->kind == REPLY_ERROR && bytes_begin_with(reply->text, bytes_of(code));
}

/* Takes the next bulk string off the elements of a whole array. */
static inline struct bytes reply_take_bulk(struct bytes *elements)
{
    struct bytes body;
    const size_t size = (size_t)element_number(*elements, &body);
    *elements = bytes_after(body, size + 2);
    return (struct bytes){body.data, size};
}

/* Appends the value of `config get cluster` for the reply to ITEM.CLUSTER: a line with a version
 * that grows, and a line with the nodes. */
void reply_describe_cluster(const struct node_reply *reply, struct buf *out);

#endif
