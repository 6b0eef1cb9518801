/*
 * Turns the `syntax` of a command's row into the arguments that COMMAND DOCS describes. redis-cli
 * makes its hints from them. Pure.
 *
 *   NX               a word without small letters is a token; it belongs to a value that follows
 *   name             a string; `key` is a key, and `pattern` a pattern
 *   name:int         also :double, :time (Unix time), :key, :pattern and :string
 *   [a]  (a)  a | b  optional; a group; alternatives within either
 *   a ...            one or more; (GET pattern) ... repeats the token too
 */
#ifndef TORC_NODE_ADMIN_COMMAND_SYNTAX_H
#define TORC_NODE_ADMIN_COMMAND_SYNTAX_H

#include "node/resp/reply.h"

/* Writes one array. Asserts that the syntax is well formed. */
void command_syntax_reply(struct reply_writer *reply, const char *syntax);

#endif
