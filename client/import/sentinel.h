/* Asks a Redis Sentinel for the address of the master that is to be imported. One thread. */
#ifndef TORC_CLIENT_IMPORT_SENTINEL_H
#define TORC_CLIENT_IMPORT_SENTINEL_H

#include "client/import/link.h"

/* True if this reply to INFO comes from a sentinel. */
bool sentinel_wrote_info(const redisReply *info);
/* `name` may be NULL if the sentinel monitors exactly one master. TORC_EINVAL: `name` does not
 * select a master; the job's failure lists the names that do. */
int sentinel_find_master(struct link *link, const char *name, struct endpoint *out) TORC_MUST_USE;

#endif
