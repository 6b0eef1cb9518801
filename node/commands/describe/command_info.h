/*
 * The flags and tips of COMMAND INFO. Cluster clients and proxies choose nodes, combine replies and
 * cache by them, so they are those of Redis. Pure.
 */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_COMMAND_INFO_H
#define TORC_NODE_COMMANDS_DESCRIBE_COMMAND_INFO_H

#include "node/commands/command.h"
#include "node/resp/reply.h"

/* The flags that do not follow from the rest of a row. Only NOSCRIPT changes what a node does. */
enum command_info {
    INFO_DENYOOM = 1 << 0,
    INFO_NOSCRIPT = 1 << 1, /* a script may not call it, even if it has a scope */
    INFO_STALE = 1 << 2,
    INFO_SKIP_SLOWLOG = 1 << 3,
    INFO_ASKING = 1 << 4,
    INFO_NO_ASYNC_LOADING = 1 << 5,
    INFO_NO_MULTI = 1 << 6,
    INFO_ALLOW_BUSY = 1 << 7,

    TIP_ANY_OUTPUT = 1 << 8,
    TIP_ANY_ORDER = 1 << 9,
    TIP_TO_NODES = 1 << 10, /* where a client sends it */
    TIP_TO_SHARDS = 1 << 11,
    TIP_TO_KEYS = 1 << 12,
    TIP_TO_SPECIAL = 1 << 13,
    TIP_AND = 1 << 14, /* how a client combines the replies */
    TIP_MIN = 1 << 15,
    TIP_SUM = 1 << 16,
    TIP_ALL_OK = 1 << 17,
    TIP_ONE_OK = 1 << 18,
    TIP_SPECIAL = 1 << 19,
};

/* Each function replies with one RESP set. */
void command_reply_flags(struct reply_writer *reply, const struct command *command);
void command_reply_tips(struct reply_writer *reply, const struct command *command);

#endif
