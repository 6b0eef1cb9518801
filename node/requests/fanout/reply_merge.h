/* Makes one reply of the replies to the parts of a command, as its route says. Pure. */
#ifndef TORC_NODE_REQUESTS_FANOUT_REPLY_MERGE_H
#define TORC_NODE_REQUESTS_FANOUT_REPLY_MERGE_H

#include "base/buf.h"
#include "node/commands/command.h"
#include "node/resp/reply.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct prng;

struct part_replies {
    enum command_route route;
    struct buf *items; /* by part; an empty one stands for "out of memory" */
    size_t count;
    size_t own; /* this node's part, or 0. Its error goes first: an older node may know less */
    const uint32_t *part_of; /* ROUTE_SPLIT_ARRAY: by key, the part that has its reply */
    size_t key_count;
    uint64_t *weights; /* ROUTE_ALL_PICK: by part, the number of its node's keys; NULL: the same */
    struct prng *prng; /* ROUTE_ALL_PICK */
    const struct key_groups *groups; /* ROUTE_ALL_SCAN */
};

static inline bool part_is_error(const struct buf *reply)
{
    return buf_size(reply) == 0 || *buf_head(reply) == '-';
}

/* May consume the items. */
void reply_merge(const struct part_replies *parts, struct reply_writer *writer);

#endif
