/*
 * A digest of a value from the reply of a command that reads all of it. Unlike a dump, it does not
 * depend on the server or its encoding. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_VALUE_DIGEST_H
#define TORC_CLIENT_IMPORT_VALUE_DIGEST_H

#include "base/bytes.h"

#include <hiredis/hiredis.h>
#include <stdint.h>

struct value_reading {
    const char *type;  /* as TYPE says */
    const char *words; /* of the command, for link_put_words */
    uint64_t (*digest)(const redisReply *reply);
};

/* Static; NULL: Torc has no such type. */
const struct value_reading *value_reading_of(struct bytes type);

#endif
