/*
 * A read that names each key once replies at most what is stored. One that names keys again and
 * again can multiply that, so it is sized first: see requests/fanout/gather.h. Pure.
 */
#ifndef TORC_NODE_COMMANDS_DESCRIBE_REPEATED_KEYS_H
#define TORC_NODE_COMMANDS_DESCRIBE_REPEATED_KEYS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

#define REPEATED_KEYS_MIN 32 /* applications repeat a few keys, and should not pay for that */

/* True if at least REPEATED_KEYS_MIN of the keys equal an earlier one; or without memory. */
bool keys_are_repeated(const struct bytes *keys, size_t count);

#endif
