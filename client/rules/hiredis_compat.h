/*
 * Differences between versions of hiredis. Before 1.0 (Debian 12) it has no names for the types of
 * RESP3, and redisReply lacks their fields. With the names defined here the rest of the library
 * compiles with either.
 */
#ifndef TORC_CLIENT_RULES_HIREDIS_COMPAT_H
#define TORC_CLIENT_RULES_HIREDIS_COMPAT_H

#include <hiredis/hiredis.h>

#if HIREDIS_MAJOR >= 1
#define HIREDIS_HAS_RESP3 1
#else
#define HIREDIS_HAS_RESP3 0
#define REDIS_REPLY_DOUBLE 7
#define REDIS_REPLY_BOOL 8
#define REDIS_REPLY_MAP 9
#define REDIS_REPLY_SET 10
#define REDIS_REPLY_PUSH 12
#define REDIS_REPLY_BIGNUM 13
#define REDIS_REPLY_VERB 14
#endif

#endif
