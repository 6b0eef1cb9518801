/*
 * What the functions of torc.h for single commands (torc_get, torc_hset, ...) share: they check
 * their arguments, run a command, and turn its reply into a result. Called without the lock; any
 * thread.
 */
#ifndef TORC_CLIENT_API_HELPER_H
#define TORC_CLIENT_API_HELPER_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "torc/torc.h"

#include <stdbool.h>

/* For servers that do not know SET IFEQ. Its arguments are the old value, the new one, and the time
 * to live in milliseconds, 0 = for ever. */
#define SET_IF_EQUAL_SCRIPT                                                                        \
    "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return false end "                              \
    "if ARGV[3] == '0' then return redis.call('SET', KEYS[1], ARGV[2]) end "                       \
    "return redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])"

static inline struct bytes helper_bytes(struct torc_bytes bytes)
{
    return (struct bytes){bytes.data, bytes.size};
}

static inline bool helper_is_valid(struct torc_bytes bytes)
{
    return bytes.data != NULL || bytes.size == 0;
}

/* Converts an array of the program. False if one of its elements is not valid. */
bool helper_convert(struct bytes *out, const struct torc_bytes *items, size_t count);

/* Clears the thread's last error. `valid`: the function's arguments are. 0 or TORC_EINVAL. */
int helper_begin(struct torc *handle, bool valid) TORC_MUST_USE;
/* All functions below set the thread's last error to what they return. `name` is the command's. */

/* For an error reply: TORC_ETYPE or TORC_EREPLY, with its text. For a reply of a type that the
 * command should not have: TORC_EPROTOCOL. */
int helper_fail_with_reply(struct torc *handle, const char *name, const redisReply *reply);
/* Returns `error`, with the text of torc_strerror. */
int helper_fail(struct torc *handle, int error, const char *name);
/* Moves the text of a string reply into *value. */
void helper_take_string(struct torc_value *value, redisReply *reply);
/* Runs a command that replies with an integer, and sets *out, which may be NULL. 0, an error as
 * above, or TORC_ENOTFOUND: the reply is nil. */
int helper_run_integer(struct torc *handle, const struct bytes *argv, size_t argc,
                       int64_t *out) TORC_MUST_USE;
/* Runs the second command of a function, until the deadline of the first. 0: the caller frees
 * *reply. */
int helper_run_until(struct torc *handle, uint64_t until_ms, const struct bytes *argv, size_t argc,
                     redisReply **reply) TORC_MUST_USE;

#endif
