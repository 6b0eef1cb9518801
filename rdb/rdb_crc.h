/*
 * The footer of a DUMP payload: two bytes of version and a checksum. The checksum is CRC-64 with
 * the Jones polynomial, reflected, starting at 0. For "123456789" it is e9c6d914c4b8d9ca. Pure.
 */
#ifndef TORC_RDB_RDB_CRC_H
#define TORC_RDB_RDB_CRC_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/codec.h"

#include <stdint.h>

#define RDB_END_SIZE 10

uint64_t rdb_crc(struct bytes bytes);
/* Extends `crc`, the checksum of the preceding bytes, over `bytes`. */
uint64_t rdb_crc_continue(uint64_t crc, struct bytes bytes);

/* Checks the footer, and sets `in` to the bytes before it. TORC_ENOTFOUND: the payload is too
 * short, or its checksum is wrong. As in Redis 8.6 and later, a checksum of 0 is not checked. */
int rdb_open(struct bytes dump, struct reader *in) TORC_MUST_USE;
/* The RDB version of a payload that rdb_open accepts. */
uint16_t rdb_version(struct bytes dump);
/* Appends the footer of the payload that begins at offset `begin` of `out`. */
void rdb_close(struct buf *out, size_t begin, uint16_t version);

#endif
