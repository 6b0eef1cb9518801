/*
 * Parses the timeout of a blocking command: seconds with any fraction, or whole milliseconds after
 * BLOCK; 0 = for ever.
 */
#ifndef TORC_NODE_COMMANDS_TIMEOUT_H
#define TORC_NODE_COMMANDS_TIMEOUT_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/commands/call.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Parses the timeout of a command, which must have COMMAND_BLOCKING and keys, and rounds it up to
 * milliseconds. Returns NULL, or the error (static, without "ERR "). The sum with `now_ms` fits
 * into 63 bits. */
const char *timeout_of(const struct command *command, const struct bytes *argv, size_t argc,
                       uint64_t now_ms, uint64_t *timeout_ms) TORC_MUST_USE;

/* True if the timeout is valid. Otherwise replies with the error. */
bool timeout_ok(struct call *call) TORC_MUST_USE;
/* The same for the argument of BLOCK. */
bool timeout_ms_ok(struct call *call, size_t index) TORC_MUST_USE;

#endif
