/*
 * The payload of FUNCTION DUMP: for each library the byte f5 and its code as a string, then the
 * usual footer (rdb_crc.h). Pure. Source: the output of redis-server 7.0.
 */
#ifndef TORC_RDB_RDB_FUNCTIONS_H
#define TORC_RDB_RDB_FUNCTIONS_H

#include "base/attributes.h"
#include "base/codec.h"

#define RDB_VERSION_FUNCTIONS 10 /* Redis 7.0, the first that has them */

/* Reads the next library. *text is borrowed from the input or from `scratch`, whose content is
 * replaced. TORC_EUNSUPPORTED: the record is not a library, or has the format of a Redis 7.0
 * release candidate; TORC_ECORRUPT. */
int rdb_read_library(struct reader *in, struct buf *scratch, struct bytes *text) TORC_MUST_USE;
void rdb_write_library(struct buf *out, struct bytes text);

#endif
