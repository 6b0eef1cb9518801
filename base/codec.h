/*
 * Byte codec for everything that crosses a wire or a disk: little-endian fixed integers and
 * length-prefixed bytes. The writer appends to a struct buf; the reader walks borrowed bytes and,
 * once something is missing or too long, stays failed and returns zeros: decode everything, then
 * check once with reader_finish().
 */
#ifndef TORC_BASE_CODEC_H
#define TORC_BASE_CODEC_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Inlined with a constant size, this is one store. */
static inline void write_fixed(struct buf *buf, const void *data, size_t size)
{
    if (TORC_LIKELY(buf_room(buf) >= size && !buf->failed)) {
        memcpy(buf_tail(buf), data, size);
        buf_commit(buf, size);
    } else {
        buf_append(buf, data, size);
    }
}

static inline void write_u8(struct buf *buf, uint8_t value)
{
    write_fixed(buf, &value, sizeof(value));
}

static inline void write_u16(struct buf *buf, uint16_t value)
{
    uint16_t wire = htole16(value);
    write_fixed(buf, &wire, sizeof(wire));
}

static inline void write_u32(struct buf *buf, uint32_t value)
{
    uint32_t wire = htole32(value);
    write_fixed(buf, &wire, sizeof(wire));
}

static inline void write_u64(struct buf *buf, uint64_t value)
{
    uint64_t wire = htole64(value);
    write_fixed(buf, &wire, sizeof(wire));
}

/* u16 length, then the bytes; size <= 65535. */
void write_bytes16(struct buf *buf, struct bytes bytes);
/* u32 length, then the bytes; size <= UINT32_MAX. */
void write_bytes32(struct buf *buf, struct bytes bytes);

struct reader {
    const uint8_t *at;
    const uint8_t *end;
    bool failed; /* something did not fit; every later read returns zero */
};

static inline void reader_init(struct reader *reader, struct bytes input)
{
    reader->at = (const uint8_t *)input.data;
    reader->end = input.size == 0 ? reader->at : reader->at + input.size;
    reader->failed = false;
}

static inline size_t reader_left(const struct reader *reader)
{
    return reader->failed || reader->at == NULL ? 0 : (size_t)(reader->end - reader->at);
}

static inline const uint8_t *reader_take(struct reader *reader, size_t size)
{
    if (reader->failed || reader_left(reader) < size) {
        reader->failed = true;
        return NULL;
    }
    const uint8_t *taken = reader->at;
    reader->at = size == 0 ? reader->at : reader->at + size;
    return taken;
}

/* Exactly `size` bytes into `out`; zeros on failure. With a constant size it is one load. */
static inline void read_raw(struct reader *reader, void *out, size_t size)
{
    const uint8_t *data = reader_take(reader, size);
    if (data == NULL) {
        memset(out, 0, size);
        return;
    }
    memcpy(out, data, size);
}

static inline uint8_t read_u8(struct reader *reader)
{
    uint8_t value;
    read_raw(reader, &value, sizeof(value));
    return value;
}

static inline uint16_t read_u16(struct reader *reader)
{
    uint16_t wire;
    read_raw(reader, &wire, sizeof(wire));
    return le16toh(wire);
}

static inline uint32_t read_u32(struct reader *reader)
{
    uint32_t wire;
    read_raw(reader, &wire, sizeof(wire));
    return le32toh(wire);
}

static inline uint64_t read_u64(struct reader *reader)
{
    uint64_t wire;
    read_raw(reader, &wire, sizeof(wire));
    return le64toh(wire);
}

/* Borrowed from the input. Fails when longer than size_max or than what is left. */
struct bytes read_bytes16(struct reader *reader, size_t size_max);
struct bytes read_bytes32(struct reader *reader, size_t size_max);
/* A bytes16 without zero bytes, copied and zero-terminated into out[size_max + 1]. */
void read_text16(struct reader *reader, char *out, size_t size_max);
/* TORC_OK when all was read and nothing is left over, else TORC_ECORRUPT. */
int reader_finish(const struct reader *reader) TORC_MUST_USE;

#endif
