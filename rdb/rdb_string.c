#include "rdb/rdb_string.h"

#include <endian.h>
#include <stdbool.h>

enum special { SPECIAL_INT8, SPECIAL_INT16, SPECIAL_INT32, SPECIAL_COMPRESSED };

#define STRING_SIZE_MAX UINT32_MAX /* the store has 32 bits for a size */
#define EXPANSION_MAX 132 /* bound on LZF's ratio: a back reference yields at most 264 bytes */

/* If *special is set, the result is an enum special, not a length. */
static uint64_t read_length(struct reader *reader, bool *special)
{
    uint8_t first = read_u8(reader);
    *special = first >> 6 == 3;
    switch (first >> 6) {
    case 0:
    case 3: return first & 0x3f;
    case 1: return (uint64_t)(first & 0x3f) << 8 | read_u8(reader);
    default: break;
    }
    if (first == 0x80) {
        return be32toh(htole32(read_u32(reader)));
    }
    if (first == 0x81) {
        return be64toh(htole64(read_u64(reader)));
    }
    reader->failed = true;
    return 0;
}

uint64_t rdb_read_length(struct reader *reader)
{
    bool special = false;
    uint64_t length = read_length(reader, &special);
    reader->failed = reader->failed || special;
    return reader->failed ? 0 : length;
}

int rdb_read_int8(struct reader *reader)
{
    int value = read_u8(reader);
    return value < 0x80 ? value : value - 0x100;
}

struct bytes rdb_read_bytes(struct reader *reader, uint64_t size)
{
    const uint8_t *taken = reader_take(reader, size);
    return (struct bytes){(const char *)taken, taken == NULL ? 0 : size};
}

/*
 * LZF, the compression of Marc Lehmann's liblzf. The data consist of
 *      000lllll                     l + 1 bytes as they are
 *      lllooooo oooooooo            l + 2 bytes from o + 1 bytes back, l from 1 to 6
 *      111ooooo llllllll oooooooo   l + 9 bytes
 * False if they do not give exactly `size` bytes.
 */
static bool expand(struct reader *in, size_t size, struct buf *out)
{
    char *to = buf_tail(out);
    size_t done = 0;
    while (reader_left(in) > 0) {
        unsigned control = read_u8(in);
        size_t length = control < 32 ? control + 1 : (control >> 5) + 2;
        if (control < 32) {
            struct bytes literal = rdb_read_bytes(in, length);
            if (in->failed || length > size - done) {
                return false;
            }
            memcpy(to + done, literal.data, length);
            done += length;
            continue;
        }
        length += control >> 5 == 7 ? read_u8(in) : 0;
        size_t back = ((size_t)(control & 0x1f) << 8 | read_u8(in)) + 1;
        if (in->failed || back > done || length > size - done) {
            return false;
        }
        /* The source may reach into the copy, which then repeats it: twice as much each time. */
        const char *from = to + done - back;
        for (size_t part = back; length > 0; part *= 2) {
            part = part < length ? part : length;
            memcpy(to + done, from, part);
            done += part;
            length -= part;
        }
    }
    return done == size;
}

static struct bytes read_compressed(struct reader *reader, struct buf *scratch)
{
    uint64_t packed_size = rdb_read_length(reader);
    uint64_t size = rdb_read_length(reader);
    struct reader packed;
    reader_init(&packed, rdb_read_bytes(reader, packed_size));
    if (reader->failed || size > STRING_SIZE_MAX || size / EXPANSION_MAX > packed_size ||
        buf_reserve(scratch, (size_t)size + 1) != 0 || !expand(&packed, (size_t)size, scratch)) {
        reader->failed = true;
        return (struct bytes){NULL, 0};
    }
    buf_commit(scratch, (size_t)size);
    return buf_bytes(scratch);
}

struct bytes rdb_integer_text(int64_t number, char out[RDB_INTEGER_TEXT_SIZE])
{
    size_t at = RDB_INTEGER_TEXT_SIZE;
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do {
        out[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0) {
        out[--at] = '-';
    }
    return (struct bytes){out + at, RDB_INTEGER_TEXT_SIZE - at};
}

struct bytes rdb_read_string(struct reader *reader, struct buf *scratch)
{
    bool special = false;
    uint64_t length = read_length(reader, &special);
    int64_t number = 0;
    if (!special) {
        reader->failed = reader->failed || length > STRING_SIZE_MAX;
        return rdb_read_bytes(reader, length);
    }
    buf_reset(scratch, SIZE_MAX);
    switch (length) {
    case SPECIAL_INT8: number = rdb_read_int8(reader); break;
    case SPECIAL_INT16: number = (int16_t)read_u16(reader); break;
    case SPECIAL_INT32: number = (int32_t)read_u32(reader); break;
    case SPECIAL_COMPRESSED: return read_compressed(reader, scratch);
    default: reader->failed = true; break;
    }
    char digits[RDB_INTEGER_TEXT_SIZE];
    const struct bytes text = rdb_integer_text(number, digits);
    buf_append(scratch, text.data, text.size);
    reader->failed = reader->failed || scratch->failed;
    return buf_bytes(scratch);
}

struct rdb_string_head rdb_read_string_head(struct reader *reader)
{
    bool special = false;
    const uint64_t length = read_length(reader, &special);
    struct rdb_string_head head = {length, length};
    if (special && length == SPECIAL_COMPRESSED) {
        head.stored = rdb_read_length(reader);
        head.expanded = rdb_read_length(reader);
    } else if (special) {
        reader->failed = reader->failed || length > SPECIAL_INT32;
        head.stored = (uint64_t)1 << length;
        head.expanded = 2 * head.stored;
    }
    reader->failed =
        reader->failed || head.stored > STRING_SIZE_MAX || head.expanded > STRING_SIZE_MAX;
    return reader->failed ? (struct rdb_string_head){0} : head;
}

void rdb_write_length(struct buf *out, uint64_t length)
{
    if (length < 1 << 6) {
        write_u8(out, (uint8_t)length);
    } else if (length < 1 << 14) {
        write_u8(out, (uint8_t)(0x40 | length >> 8));
        write_u8(out, (uint8_t)length);
    } else if (length <= UINT32_MAX) {
        write_u8(out, 0x80);
        write_u32(out, le32toh(htobe32((uint32_t)length)));
    } else {
        write_u8(out, 0x81);
        write_u64(out, le64toh(htobe64(length)));
    }
}

void rdb_write_string(struct buf *out, struct bytes value)
{
    rdb_write_length(out, value.size);
    buf_append(out, value.data, value.size);
}
