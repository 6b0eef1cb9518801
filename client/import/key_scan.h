/* All keys of all databases of a server, in batches, by SCAN. A key may come twice. One thread. */
#ifndef TORC_CLIENT_IMPORT_KEY_SCAN_H
#define TORC_CLIENT_IMPORT_KEY_SCAN_H

#include "client/import/link.h"

/* `keys` is an array, borrowed for the call. The visitor may use the link, on which the database is
 * selected. Its error ends the scan. */
typedef int key_visitor(void *context, uint64_t database, const redisReply *keys);

/* `activity` is for the job's progress. */
int key_scan(struct link *link, const char *activity, key_visitor *visit,
             void *context) TORC_MUST_USE;
/* How many keys there are, in all databases. */
int key_count(struct link *link, uint64_t *out) TORC_MUST_USE;

#endif
