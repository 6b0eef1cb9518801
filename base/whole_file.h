/*
 * Files that are read or replaced as a whole. Any thread that may wait for the disk, one at a
 * time for each file that is replaced.
 */
#ifndef TORC_BASE_WHOLE_FILE_H
#define TORC_BASE_WHOLE_FILE_H

#include "base/attributes.h"
#include "base/buf.h"

/* Appends the content to *out. TORC_ENOTFOUND and TORC_EIO, with errno; TORC_ETOOBIG; TORC_ENOMEM.
 */
int whole_file_read(const char *path, size_t size_max, struct buf *out) TORC_MUST_USE;
/* The same up to the end of an open file or pipe. */
int whole_file_read_fd(int fd, size_t size_max, struct buf *out) TORC_MUST_USE;
/* Writes to a temporary name beside it, syncs, renames, and syncs the folder. Only the owner may
 * read the new file. TORC_EIO, with errno. */
int whole_file_replace(const char *path, struct bytes data) TORC_MUST_USE;

#endif
