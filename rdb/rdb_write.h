/*
 * Writes the beginning and the end of an RDB file. The records between them come from
 * node/store/rdb/rdb_record.h, rdb_property.h and rdb_functions.h. Pure.
 *
 *      rdb_write_header   definitions   libraries   database  key  key ...   rdb_write_end
 */
#ifndef TORC_RDB_RDB_WRITE_H
#define TORC_RDB_RDB_WRITE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "rdb/rdb_module.h"

#include <stdint.h>

struct rdb_header {
    /* Servers refuse a version above their own. So this should be the highest version that a record
     * needs (rdb_survey), and at least RDB_VERSION_OF_REDIS_7_0 if there are libraries. */
    uint16_t version;
    const char *torc_version;
    uint64_t created_s; /* Unix time */
};

void rdb_write_header(struct buf *out, const struct rdb_header *header);
/* `crc` is the checksum (rdb_crc.h) of the whole file so far, including any of its bytes in *out.
 */
void rdb_write_end(struct buf *out, uint64_t crc);

/* Nodes of release 0.3 do not save the flags of memcached's items. If `count` items have lost
 * theirs, and it is not 0, a property says so just before the end. */
void rdb_write_lost_flags(struct buf *out, uint64_t count);
/* That count, from the last bytes of a file without its checksum. */
uint64_t rdb_read_lost_flags(struct bytes tail);
#define RDB_LOST_FLAGS_TEXT /* follows the count in a message */                                   \
    "memcached items are plain strings in the file, since a node of Torc 0.3 did not save their "  \
    "flags"

/* The servers that load a file of this version with these types, as words for a message. */
#define RDB_READERS_SIZE 64
void rdb_name_readers(uint16_t version, struct rdb_modules modules, char out[RDB_READERS_SIZE]);

#endif
