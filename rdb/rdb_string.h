/*
 * The encoding of lengths and strings in RDB. A string may be an integer, or compressed. Pure.
 * Source: files written by Redis 7.2.
 *
 *      first byte   00xxxxxx                      a length up to 63
 *                   01xxxxxx + 1 byte             up to 16383, big-endian
 *                   10000000 + 4 bytes            up to 2^32 - 1, big-endian
 *                   10000001 + 8 bytes            longer, big-endian
 *                   11000000, 01, 10 + 1, 2, 4    not a length: an integer, little-endian
 *                   11000011                      compressed: two lengths, then the data
 */
#ifndef TORC_RDB_RDB_STRING_H
#define TORC_RDB_RDB_STRING_H

#include "base/codec.h"

#include <stdint.h>

#define RDB_LENGTH_SIZE_MAX 9
#define RDB_INTEGER_TEXT_SIZE 20

/* The reader fails if the input does not start with a length. */
uint64_t rdb_read_length(struct reader *reader);
/* Borrowed from the input, or from `scratch`, whose content is replaced. The reader fails if there
 * is no string, if it is longer than a value may be, or without memory (scratch->failed). */
struct bytes rdb_read_string(struct reader *reader, struct buf *scratch);

struct rdb_string_head {
    uint64_t stored;   /* bytes that follow the head */
    uint64_t expanded; /* size after decoding; an estimate for an integer */
};
/* Reads only the header of a string, so that the caller can skip the data. The reader fails if the
 * header is invalid. */
struct rdb_string_head rdb_read_string_head(struct reader *reader);

/* The decimal text of an integer; the result points into `out`. */
struct bytes rdb_integer_text(int64_t number, char out[RDB_INTEGER_TEXT_SIZE]);
/* Reads a signed byte. */
int rdb_read_int8(struct reader *reader);
/* Reads `size` bytes, which are borrowed from the input. */
struct bytes rdb_read_bytes(struct reader *reader, uint64_t size);

void rdb_write_length(struct buf *out, uint64_t length);
void rdb_write_string(struct buf *out, struct bytes value);

#endif
