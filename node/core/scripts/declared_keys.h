/* Finds the keys that an EVAL, EVALSHA or FCALL declares. Pure; any thread. */
#ifndef TORC_NODE_CORE_SCRIPTS_DECLARED_KEYS_H
#define TORC_NODE_CORE_SCRIPTS_DECLARED_KEYS_H

#include "base/bytes.h"

#include <stddef.h>

/* A part of `argv`. *count is 0 if numkeys is invalid. */
const struct bytes *script_declared_keys(const struct bytes *argv, size_t argc, size_t *count);

#endif
