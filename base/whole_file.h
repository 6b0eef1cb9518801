/*
 * Reads a whole file, or replaces a file atomically. Any thread that may wait for the disk; two
 * threads must not replace the same file at once.
 */
#ifndef TORC_BASE_WHOLE_FILE_H
#define TORC_BASE_WHOLE_FILE_H

#include "base/attributes.h"
#include "base/buf.h"

/* Appends the file's content to *out. Returns 0; TORC_ENOTFOUND or TORC_EIO, with errno;
 * TORC_ETOOBIG; or TORC_ENOMEM. */
int whole_file_read(const char *path, size_t size_max, struct buf *out) TORC_MUST_USE;
/* Like whole_file_read, for the rest of an open file or pipe. */
int whole_file_read_fd(int fd, size_t size_max, struct buf *out) TORC_MUST_USE;
/* Writes a temporary file beside `path`, syncs and renames it, and syncs the folder. Only the owner
 * may read the new file. 0, or TORC_EIO with errno. */
int whole_file_replace(const char *path, struct bytes data) TORC_MUST_USE;
/* Syncs the folder that contains `path`; only then is a rename durable. 0 or TORC_EIO. */
int whole_file_sync_folder(const char *path);

#endif
