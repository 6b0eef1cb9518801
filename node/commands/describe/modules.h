/*
 * In Redis, JSON documents, Bloom filters and search come from modules, and clients look for those
 * modules before they use them. Torc has all three built in, and shows them under the names of
 * Redis's modules. Constant; any thread.
 */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_MODULES_H
#define TORC_NODE_COMMANDS_DESCRIBE_MODULES_H

#include "base/buf.h"
#include "node/commands/command.h"

struct reply_writer;

/* `level` is the cluster's feature level: a module is shown only once its type can be used. */
void modules_reply(struct reply_writer *reply, uint16_t level); /* for MODULE LIST and HELLO */
void modules_write_info(struct buf *out, uint16_t level);

/* True if Redis has the command in the module with this name. */
bool module_has_command(struct bytes name, const struct command *command);

#endif
