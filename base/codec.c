#include "base/codec.h"

#include "base/error.h"

#include <assert.h>
#include <string.h>

void write_bytes16(struct buf *buf, struct bytes bytes)
{
    assert(bytes.size <= UINT16_MAX);
    write_u16(buf, (uint16_t)bytes.size);
    buf_append(buf, bytes.data, bytes.size);
}

void write_bytes32(struct buf *buf, struct bytes bytes)
{
    assert(bytes.size <= UINT32_MAX);
    write_u32(buf, (uint32_t)bytes.size);
    buf_append(buf, bytes.data, bytes.size);
}

static struct bytes read_sized(struct reader *reader, size_t size, size_t size_max)
{
    if (size > size_max) {
        reader->failed = true;
    }
    const uint8_t *data = reader_take(reader, size);
    if (data == NULL) {
        return (struct bytes){NULL, 0};
    }
    return (struct bytes){(const char *)data, size};
}

struct bytes read_bytes16(struct reader *reader, size_t size_max)
{
    return read_sized(reader, read_u16(reader), size_max);
}

struct bytes read_bytes32(struct reader *reader, size_t size_max)
{
    return read_sized(reader, read_u32(reader), size_max);
}

void read_text16(struct reader *reader, char *out, size_t size_max)
{
    struct bytes text = read_bytes16(reader, size_max);
    if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL) {
        reader->failed = true;
    }
    if (reader->failed) {
        text.size = 0;
    }
    if (text.size > 0) {
        memcpy(out, text.data, text.size);
    }
    out[text.size] = '\0';
}

int reader_finish(const struct reader *reader)
{
    return reader->failed || reader->at != reader->end ? TORC_ECORRUPT : TORC_OK;
}
