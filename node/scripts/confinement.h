/*
 * Decides from its text whether a script is *confined*: whatever its arguments and the data are, it
 * uses only the keys that it declares, and publishes nothing. A pipeline need not stop for such a
 * script. In doubt a script is not confined. Pure; takes linear time, and allocates nothing.
 *
 *      confined                                not confined
 *      redis.call('get', KEYS[1])              redis.call('get', ARGV[1])
 *      local key = KEYS[i]; ...'del', key)     redis.call('del', KEYS[1] .. ':lock')
 *      redis.call('del', unpack(KEYS))         redis.call(ARGV[1], KEYS[1])
 *      for _, key in ipairs(KEYS) do ...       redis.call('publish', KEYS[1], 1)
 */
#ifndef TORC_NODE_SCRIPTS_CONFINEMENT_H
#define TORC_NODE_SCRIPTS_CONFINEMENT_H

#include "base/bytes.h"

#include <stdbool.h>

struct command_table;

/* A longer text is not analysed, so that the analysis is cheap enough for a worker. */
#define CONFINED_TEXT_SIZE_MAX (64u * 1024)

/* True if this text of an EVAL is confined. The result is meaningless if the text does not
 * compile. */
bool confinement_of_script(const struct command_table *commands, struct bytes text);
/* True if all functions of the library are confined. Their first parameter must be named `keys` or
 * `KEYS`. */
bool confinement_of_library(const struct command_table *commands, struct bytes text);

#endif
