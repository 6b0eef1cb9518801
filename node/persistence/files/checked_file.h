/*
 * Reads and writes a small file of the state directory. The file is replaced atomically and
 * durably, and a checksum reveals damage:
 *
 *      magic u32 | version u16 | content | XXH3 of all before it u64
 *
 * Any thread, one at a time for each file.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_CHECKED_FILE_H
#define TORC_NODE_PERSISTENCE_FILES_CHECKED_FILE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

struct checked_format {
    uint32_t magic;
    uint16_t version;
    size_t size_max; /* of the whole file */
};

/* The bytes of the whole file, which the caller owns. Out of memory shows in `failed`, also if it
 * was `content` that lacked it. */
struct buf checked_file_encode(const struct checked_format *format, const struct buf *content);
/* Writes a temporary file beside `path`, syncs and renames it, and syncs the folder. 0: the file is
 * durable. TORC_EIO (with errno), TORC_ENOMEM: the old file is unchanged. */
int checked_file_write(const char *path, const struct checked_format *format,
                       const struct buf *content) TORC_MUST_USE;
/* Appends the content to *out. TORC_ENOTFOUND: there is no such file; TORC_EIO (with errno);
 * TORC_ECORRUPT; TORC_EVERSION: another magic or version; TORC_ENOMEM. */
int checked_file_read(const char *path, const struct checked_format *format,
                      struct buf *out) TORC_MUST_USE;

#endif
