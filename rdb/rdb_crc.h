/*
 * The end of Redis's dumps: two bytes of version and a checksum. That is CRC-64 with the polynomial
 * of Jones, reflected, starting at 0. Of "123456789" it is e9c6d914c4b8d9ca. Pure.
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
/* The checksum of bytes that follow those whose checksum is `crc`. */
uint64_t rdb_crc_continue(uint64_t crc, struct bytes bytes);

/* Checks the end, and begins to read what is before it. TORC_ENOTFOUND: not such a dump, by its
 * checksum. As from Redis 8.6 on, a checksum of 0 stands for none. */
int rdb_open(struct bytes dump, struct reader *in) TORC_MUST_USE;
/* Of a dump that rdb_open accepts. */
uint16_t rdb_version(struct bytes dump);
/* Appends the end of a dump that begins at `begin`. */
void rdb_close(struct buf *out, size_t begin, uint16_t version);

#endif
