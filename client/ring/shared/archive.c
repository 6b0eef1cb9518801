#include "client/ring/shared/archive.h"

#include "base/error.h"

#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#define ZLIB_CONST
#include <zlib.h>

#define BLOCK_SIZE 512
#define WITH_GZIP_HEADER 16
#define DEFLATE_MEMORY 8 /* zlib's default */

/* The ustar header of POSIX pax(1). Numbers are octal. */
struct tar_header {
    char name[ARCHIVE_NAME_SIZE], mode[8], user[8], group[8], size[12], time[12], checksum[8];
    char type, link[100], magic[6], version[2], unused[247];
};
_Static_assert(sizeof(struct tar_header) == BLOCK_SIZE, "a header is one block");

static const char zeros[2 * BLOCK_SIZE];

void archive_add(struct buf *tar, const char *name, const struct buf *content, uint64_t time_s)
{
    const uint32_t size = (uint32_t)buf_size(content);
    assert(size == buf_size(content));
    assert(strlen(name) < ARCHIVE_NAME_SIZE);
    struct tar_header header = {.mode = "0000600",
                                .user = "0000000",
                                .group = "0000000",
                                .type = '0',
                                .magic = "ustar",
                                .version = {'0', '0'}};
    memcpy(header.name, name, strlen(name));
    (void)snprintf(header.size, sizeof(header.size), "%011" PRIo32, size);
    (void)snprintf(header.time, sizeof(header.time), "%011" PRIo32, (uint32_t)time_s);
    memset(header.checksum, ' ', sizeof(header.checksum));
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof(header); i++) {
        sum += ((const unsigned char *)&header)[i];
    }
    (void)snprintf(header.checksum, sizeof(header.checksum), "%06o", sum & 0777777);
    buf_append(tar, &header, sizeof(header));
    buf_append(tar, buf_bytes(content).data, size);
    buf_append(tar, zeros, (BLOCK_SIZE - size % BLOCK_SIZE) % BLOCK_SIZE);
    tar->failed = tar->failed || content->failed;
}

int archive_finish(struct buf *tar, struct buf *out)
{
    buf_append(tar, zeros, sizeof(zeros));
    z_stream stream = {.next_in = (const Bytef *)buf_bytes(tar).data,
                       .avail_in = (uInt)buf_size(tar)};
    if (tar->failed || buf_size(tar) > UINT_MAX ||
        deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, MAX_WBITS + WITH_GZIP_HEADER,
                     DEFLATE_MEMORY, Z_DEFAULT_STRATEGY) != Z_OK) {
        return TORC_ENOMEM;
    }
    int status = Z_OK;
    while (status == Z_OK) {
        Bytef piece[16384];
        stream.next_out = piece;
        stream.avail_out = sizeof(piece);
        status = deflate(&stream, Z_FINISH);
        buf_append(out, piece, sizeof(piece) - stream.avail_out);
    }
    (void)deflateEnd(&stream);
    return status == Z_STREAM_END && !out->failed ? TORC_OK : TORC_ENOMEM;
}
