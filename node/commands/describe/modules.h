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

void modules_reply(struct reply_writer *reply); /* for MODULE LIST and HELLO */
void modules_write_info(struct buf *out);

/* True if Redis has the command in the module with this name. */
bool module_has_command(struct bytes name, const struct command *command);

#endif
