/*
 * Lengths and strings as Redis's dumps have them. A string may be an integer, or compressed. Pure.
 * Source: the RDB format of Redis 7.2, as its files have it.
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

/* The reader fails if there is none. */
uint64_t rdb_read_length(struct reader *reader);
/* Borrowed from the input, or from `scratch`, whose content is replaced. The reader fails if there
 * is no string, if it is longer than a value may be, or without memory (scratch->failed). */
struct bytes rdb_read_string(struct reader *reader, struct buf *scratch);

struct rdb_string_head {
    uint64_t stored;   /* bytes that follow the head */
    uint64_t expanded; /* bytes of the string; for an integer that is a guess */
};
/* Reads only the beginning of a string, to pass over it. The reader fails if there is none. */
struct rdb_string_head rdb_read_string_head(struct reader *reader);

/* The string that an integer stands for; borrowed from `out`. */
struct bytes rdb_integer_text(int64_t number, char out[RDB_INTEGER_TEXT_SIZE]);
/* One byte with a sign. */
int rdb_read_int8(struct reader *reader);
/* So many bytes, borrowed from the input. */
struct bytes rdb_read_bytes(struct reader *reader, uint64_t size);

void rdb_write_length(struct buf *out, uint64_t length);
void rdb_write_string(struct buf *out, struct bytes value);

#endif
