/* Makes the payload with which RESTORE creates a memcached item. Redis's DUMP has no room for the
 * flags, so this is Torc's own format. Pure. Source: docs/internals/protocol.md, "Objects". */
#ifndef TORC_CLIENT_IMPORT_ITEM_DUMP_H
#define TORC_CLIENT_IMPORT_ITEM_DUMP_H

#include "base/attributes.h"
#include "rdb/rdb_file.h"

#define ITEM_DUMP_OVERHEAD_MAX 23 /* bytes besides the text */

/* Appends the payload of a string whose client_flags are not 0. 0, TORC_ECORRUPT, TORC_ENOMEM. */
int item_dump_write(const struct rdb_record *key, struct buf *out) TORC_MUST_USE;

#endif
