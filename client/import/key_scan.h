/* All keys of all databases of a server, in batches, by SCAN. A key may come twice. One thread. */
#ifndef TORC_CLIENT_IMPORT_KEY_SCAN_H
#define TORC_CLIENT_IMPORT_KEY_SCAN_H

#include "client/import/link.h"

/* `keys` is an array, borrowed for the call. The visitor may use the link, on which the database is
 * selected. Its error ends the scan. */
typedef int key_visitor(void *context, uint64_t database, const redisReply *keys);

/* Scans the databases that INFO lists. `activity` is shown as the job's progress. `type` is a name
 * that TYPE returns; NULL = all types. */
int key_scan(struct link *link, const char *activity, const char *type, key_visitor *visit,
             void *context) TORC_MUST_USE;
/* Like key_scan, but does not trust an INFO that lists no database, as that of many proxies: it
 * then scans every database that SELECT accepts. */
int key_scan_source(struct link *link, const char *activity, key_visitor *visit,
                    void *context) TORC_MUST_USE;
/* Selects the database, if the server has it. */
int key_scan_select(struct link *link, uint64_t database, bool *exists) TORC_MUST_USE;
/* False unless this is a reply to SCAN or its kin: a cursor, and then an array. */
bool key_scan_read_page(const redisReply *reply, uint64_t *cursor);
/* How many keys there are, in all databases. */
int key_count(struct link *link, uint64_t *out) TORC_MUST_USE;

#endif
