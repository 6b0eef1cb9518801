/*
 * Tells from a write's arguments, before its handler runs, whether it uses the time only to begin
 * a TTL. Such a write need not stop the reads at replicas: see requests/execute/replica_read.h.
 * Pure; any thread.
 */
#ifndef TORC_NODE_COMMANDS_COMMAND_TTL_H
#define TORC_NODE_COMMANDS_COMMAND_TTL_H

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

struct command;

#define TTL_UNKNOWN 0       /* the write may use the time in another way, or its TTL is not valid */
#define TTL_NONE UINT64_MAX /* the write does not use the time */

/* The shortest TTL that the write counts from now, or one of the two values above. The number of
 * arguments must suit the command. */
uint64_t command_ttl_ms(const struct command *command, const struct bytes *argv, size_t argc);

/* Reads a TTL that is given in units of `unit_ms`; TTL_UNKNOWN unless it is valid and positive. */
uint64_t ttl_parse(struct bytes text, int64_t unit_ms);
static inline uint64_t ttl_shorter(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

/* For the field `ttl_ms` of a row. The first two read the argument after the key. The others stand
 * beside the code that parses their arguments. */
uint64_t ttl_in_seconds(const struct bytes *argv, size_t argc);
uint64_t ttl_in_milliseconds(const struct bytes *argv, size_t argc);
uint64_t ttl_in_options(const struct bytes *argv, size_t argc); /* EX or PX, after the key */
uint64_t ttl_of_set(const struct bytes *argv, size_t argc);
uint64_t ttl_of_msetex(const struct bytes *argv, size_t argc);
uint64_t ttl_of_lock(const struct bytes *argv, size_t argc);
uint64_t ttl_of_restore(const struct bytes *argv, size_t argc);
uint64_t ttl_of_item(const struct bytes *argv, size_t argc); /* the options follow the key */
uint64_t ttl_of_item_set(const struct bytes *argv, size_t argc);

#endif
