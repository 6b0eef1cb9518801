/*
 * Differences between versions of hiredis. From 1.0 on its reader understands RESP3; older ones
 * (Debian 12) report RESP3 types as protocol errors. With the names defined here the rest of the
 * library compiles with either.
 */
#ifndef TORC_CLIENT_RULES_HIREDIS_COMPAT_H
#define TORC_CLIENT_RULES_HIREDIS_COMPAT_H

#include <hiredis/hiredis.h>
#include <stddef.h>

#if HIREDIS_MAJOR >= 1
#define HIREDIS_HAS_RESP3 1
typedef size_t hiredis_count; /* the number of elements that createArray gets */
#else
#define HIREDIS_HAS_RESP3 0
typedef int hiredis_count;
/* No reply has these types. */
#define REDIS_REPLY_MAP 9
#define REDIS_REPLY_PUSH 12
#endif

/* Tries the hiredis that runs, which may be the program's. 0, TORC_ENOMEM, or TORC_EVERSION: its
 * structs differ from those that libtorc was built with. */
int hiredis_check(void);

#endif
