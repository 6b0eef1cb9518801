/*
 * Writes a large file so that it appears whole or not at all. The bytes go to a temporary file
 * beside the final path, which only its owner may read. A failure leaves the path as it was. One
 * thread, which may wait for the disk.
 */
#ifndef TORC_BASE_NEW_FILE_H
#define TORC_BASE_NEW_FILE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <limits.h>
#include <stdbool.h>

/* Zeroed = there is no file. */
struct new_file {
    const char *path; /* borrowed until new_file_close */
    bool replaces;    /* a file at `path` may be replaced */
    int fd;           /* for reading and writing; valid if `is_open` */
    bool is_open;
    char temporary[PATH_MAX]; /* "" = there is no such file */
};

/* TORC_EEXIST: a file is at `path`, and must not be replaced. TORC_EINVAL: something other than a
 * regular file is there. TORC_EIO, with errno. */
int new_file_open(struct new_file *file, const char *path, bool replaces) TORC_MUST_USE;
/* 0, or TORC_EIO with errno. */
int new_file_append(struct new_file *file, struct bytes data) TORC_MUST_USE;
/* Begins again, maybe with another `fd`. The errors are those of new_file_open. */
int new_file_empty(struct new_file *file) TORC_MUST_USE;
/* Syncs and closes the file, and gives it its path. TORC_EEXIST; TORC_EIO, with errno. */
int new_file_commit(struct new_file *file) TORC_MUST_USE;
/* Removes the file, unless it was committed. */
void new_file_close(struct new_file *file);

#endif
