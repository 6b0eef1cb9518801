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

/* The servers that load a file of this version with these types, as words for a message. */
#define RDB_READERS_SIZE 64
void rdb_name_readers(uint16_t version, struct rdb_modules modules, char out[RDB_READERS_SIZE]);

#endif
