#include "node/persistence/files/checked_file.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/whole_file.h"

#include <errno.h>
#include <xxhash.h>

#define HEAD_SIZE (sizeof(uint32_t) + sizeof(uint16_t))
#define CHECKSUM_SIZE sizeof(uint64_t)

struct buf checked_file_encode(const struct checked_format *format, const struct buf *content)
{
    struct buf out = {.failed = content->failed};
    write_u32(&out, format->magic);
    write_u16(&out, format->version);
    buf_append(&out, buf_bytes(content).data, buf_size(content));
    if (!out.failed) {
        write_u64(&out, XXH3_64bits(buf_head(&out), buf_size(&out)));
    }
    return out;
}

int checked_file_write(const char *path, const struct checked_format *format,
                       const struct buf *content)
{
    struct buf out = checked_file_encode(format, content);
    int result = out.failed ? TORC_ENOMEM : whole_file_replace(path, buf_bytes(&out));
    int error = errno;
    buf_deinit(&out);
    errno = error;
    return result;
}

static int check(struct bytes all, const struct checked_format *format, struct bytes *content)
{
    struct reader reader;
    if (all.size < HEAD_SIZE + CHECKSUM_SIZE) {
        return TORC_ECORRUPT;
    }
    size_t body = all.size - CHECKSUM_SIZE;
    reader_init(&reader, (struct bytes){all.data + body, CHECKSUM_SIZE});
    if (read_u64(&reader) != XXH3_64bits(all.data, body)) {
        return TORC_ECORRUPT;
    }
    reader_init(&reader, (struct bytes){all.data, body});
    if (read_u32(&reader) != format->magic || read_u16(&reader) != format->version) {
        return TORC_EVERSION;
    }
    *content = (struct bytes){all.data + HEAD_SIZE, body - HEAD_SIZE};
    return TORC_OK;
}

int checked_file_read(const char *path, const struct checked_format *format, struct buf *out)
{
    struct buf all = {0};
    struct bytes content = {NULL, 0};
    int result = whole_file_read(path, format->size_max, &all);
    int error = errno;
    result = result == TORC_ETOOBIG ? TORC_ECORRUPT : result;
    if (result == TORC_OK) {
        result = check(buf_bytes(&all), format, &content);
    }
    if (result == TORC_OK) {
        buf_append(out, content.data, content.size);
        result = out->failed ? TORC_ENOMEM : TORC_OK;
    }
    buf_deinit(&all);
    errno = error;
    return result;
}
