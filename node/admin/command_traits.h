/*
 * The flags and tips of COMMAND INFO. Cluster clients and proxies choose nodes, combine replies and
 * cache by them, so they are those of Redis. Pure.
 */
#ifndef TORC_NODE_ADMIN_COMMAND_TRAITS_H
#define TORC_NODE_ADMIN_COMMAND_TRAITS_H

#include "node/commands/command.h"
#include "node/resp/reply.h"

/* Each function replies with one RESP set. */
void command_reply_flags(struct reply_writer *reply, const struct command *command);
void command_reply_tips(struct reply_writer *reply, const struct command *command);

#endif
