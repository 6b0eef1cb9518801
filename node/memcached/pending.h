/*
 * The queue of replies that a memcached client is owed. The node answers each of its commands once
 * and in order. So each command has one entry here, or one for each of its keys, with all that is
 * needed to translate the reply.
 */
#ifndef TORC_NODE_MEMCACHED_PENDING_H
#define TORC_NODE_MEMCACHED_PENDING_H

#include "base/buf.h"
#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum operation {
    OPERATION_FIXED, /* the reply is known already, and is the entry's `detail` */
    OPERATION_GET,
    OPERATION_TOUCH, /* also a get that touches */
    OPERATION_STORE,
    OPERATION_CAS,
    OPERATION_DELETE,
    OPERATION_INCR,
    OPERATION_DECR,
    OPERATION_DEBUG,
    OPERATION_FLUSH,
    OPERATION_STATS,
    OPERATION_RESET,
    OPERATION_CLUSTER,
    OPERATION_LOGIN,
};

enum trait {
    TRAIT_QUIET = 1 << 0,     /* noreply, the meta flag q, or a quiet opcode */
    TRAIT_META = 1 << 1,      /* `detail` has the flags to return: see meta_request.c */
    TRAIT_VALUE = 1 << 2,     /* the reply has the value */
    TRAIT_TOKEN = 1 << 3,     /* gets and gats */
    TRAIT_CONTINUED = 1 << 4, /* the next entry belongs to the same get of several keys */
    TRAIT_REFUSED = 1 << 5,   /* the node's error is expected, and `detail` is the reply */
    TRAIT_BAD_CHUNK = 1 << 6, /* the value had no line end behind it */
    TRAIT_JOINED = 1 << 7,    /* the next entry belongs to the same command of the node */
};

struct pending_head {
    uint8_t operation; /* enum operation */
    uint8_t traits;    /* enum trait */
    uint8_t opcode;    /* binary protocol */
    uint8_t status;    /* binary protocol, with OPERATION_FIXED */
    uint32_t opaque;   /* binary protocol */
};

struct pending {
    struct pending_head head;
    struct bytes key; /* as the reply repeats it; empty if it does not */
    struct bytes detail;
};

/* In the queue an entry is this struct, the key, and the detail. */
struct stored_pending {
    struct pending_head head;
    uint16_t key_size, detail_size;
};

static inline bool pending_has(const struct pending *pending, enum trait trait)
{
    return (pending->head.traits & trait) != 0;
}

static inline size_t pending_size(const struct pending *pending)
{
    return sizeof(struct stored_pending) + pending->key.size + pending->detail.size;
}

/* Copies the entry. Without memory it sets queue->failed. */
static inline void pending_push(struct buf *queue, const struct pending *pending)
{
    const struct stored_pending stored = {pending->head, (uint16_t)pending->key.size,
                                          (uint16_t)pending->detail.size};
    const size_t size = pending_size(pending);
    if (buf_room(queue) < size && buf_reserve(queue, size) != TORC_OK) {
        return;
    }
    char *at = mempcpy(buf_tail(queue), &stored, sizeof(stored));
    if (pending->key.size > 0) {
        at = mempcpy(at, pending->key.data, pending->key.size);
    }
    if (pending->detail.size > 0) {
        memcpy(at, pending->detail.data, pending->detail.size);
    }
    buf_commit(queue, size);
}

/* Of the oldest entry in a queue that is not empty. */
static inline unsigned pending_first_traits(const struct buf *queue)
{
    return (uint8_t)buf_head(queue)[offsetof(struct stored_pending, head.traits)];
}

/* Takes the oldest entry off a queue that is not empty. The entry is valid until the next push. */
static inline struct pending pending_take(struct buf *queue)
{
    struct stored_pending stored;
    memcpy(&stored, buf_head(queue), sizeof(stored));
    const char *key = buf_head(queue) + sizeof(stored);
    queue->start += sizeof(stored) + stored.key_size + stored.detail_size;
    return (struct pending){
        stored.head, {key, stored.key_size}, {key + stored.key_size, stored.detail_size}};
}

#endif
