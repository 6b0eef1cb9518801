/*
 * Creates, frees and inspects a redisReply. No state; any thread.
 */
#ifndef TORC_CLIENT_RULES_REPLY_H
#define TORC_CLIENT_RULES_REPLY_H

#include "base/bytes.h"

#include <hiredis/hiredis.h>

/* A reply without members, for torc_reply_free. It has a copy of the text, unless text.data is
 * NULL. NULL without memory. */
redisReply *reply_create(int type, struct bytes text);

/* The text of a string, status or error reply; empty for other types and for NULL. Borrowed from
 * the reply. */
struct bytes reply_bytes(const redisReply *reply);
/* The value of a field of a map, which is an array of names and values in RESP2. NULL: none. */
const redisReply *reply_field(const redisReply *map, const char *name);
/* True for an error reply that starts with `beginning`. */
bool reply_is_error(const redisReply *reply, const char *beginning);

#endif
