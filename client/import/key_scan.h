/* Visits all keys in all databases of a server, in batches, by SCAN. A key may be visited twice.
 * One thread. */
#ifndef TORC_CLIENT_IMPORT_KEY_SCAN_H
#define TORC_CLIENT_IMPORT_KEY_SCAN_H

#include "client/import/link.h"

/* `keys` is an array, borrowed for the call. The visitor may use the link, which has `database`
 * selected. An error from the visitor ends the scan. */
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
/* Reads the cursor from a reply to SCAN, HSCAN or SSCAN. False if the reply has another shape. */
bool key_scan_read_page(const redisReply *reply, uint64_t *cursor);
/* The number of keys in that database and all higher ones, according to INFO. */
int key_count(struct link *link, uint64_t first_database, uint64_t *out) TORC_MUST_USE;

#endif
