#include "base/new_file.h"

#include "base/error.h"
#include "base/whole_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int new_file_open(struct new_file *file, const char *path, bool replaces)
{
    struct stat status;
    *file = (struct new_file){.path = path, .replaces = replaces, .fd = -1};
    if (lstat(path, &status) == 0 && (!S_ISREG(status.st_mode) || !replaces)) {
        return S_ISREG(status.st_mode) ? TORC_EEXIST : TORC_EINVAL;
    }
    const int size = snprintf(file->temporary, PATH_MAX, "%s.part-XXXXXX", path);
    errno = ENAMETOOLONG;
    file->fd = size < PATH_MAX ? mkostemp(file->temporary, O_CLOEXEC) : -1;
    file->is_open = file->fd >= 0;
    if (!file->is_open) {
        file->temporary[0] = '\0';
    }
    return file->is_open ? TORC_OK : TORC_EIO;
}

int new_file_append(struct new_file *file, struct bytes data)
{
    assert(file->is_open);
    for (size_t at = 0; at < data.size;) {
        const ssize_t written = write(file->fd, data.data + at, data.size - at);
        if (written < 0 && errno != EINTR) {
            return TORC_EIO;
        }
        at += written > 0 ? (size_t)written : 0;
    }
    return TORC_OK;
}

int new_file_empty(struct new_file *file)
{
    assert(file->is_open);
    if (ftruncate(file->fd, 0) == 0) {
        return lseek(file->fd, 0, SEEK_SET) == 0 ? TORC_OK : TORC_EIO;
    }
    /* Mounted object storage cannot truncate a file while it is written. */
    const char *path = file->path;
    const bool replaces = file->replaces;
    new_file_close(file);
    return new_file_open(file, path, replaces);
}

/* Like rename, but fails with EEXIST instead of replacing a file. */
static int rename_unless_taken(const char *from, const char *to)
{
    const int result = renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
    if (result == 0 || errno != EINVAL) {
        return result;
    }
    /* NFS lacks that flag. */
    if (link(from, to) == 0) {
        (void)unlink(from);
        return 0;
    }
    /* Mounted object storage lacks hard links too, so no atomic way is left. */
    struct stat status;
    if (lstat(to, &status) == 0) {
        errno = EEXIST;
        return -1;
    }
    return errno == ENOENT ? rename(from, to) : -1;
}

int new_file_commit(struct new_file *file)
{
    assert(file->is_open);
    if (fsync(file->fd) != 0) {
        return TORC_EIO;
    }
    /* Mounted object storage ends its upload only now, and may fail. */
    file->is_open = false;
    if (close(file->fd) != 0) {
        return TORC_EIO;
    }
    const int result = file->replaces ? rename(file->temporary, file->path)
                                      : rename_unless_taken(file->temporary, file->path);
    if (result != 0) {
        return errno == EEXIST ? TORC_EEXIST : TORC_EIO;
    }
    file->temporary[0] = '\0';
    (void)whole_file_sync_folder(file->path); /* not every file system supports it */
    return TORC_OK;
}

void new_file_close(struct new_file *file)
{
    if (file->is_open) {
        (void)close(file->fd);
    }
    if (file->temporary[0] != '\0') {
        (void)unlink(file->temporary);
    }
    *file = (struct new_file){0};
}
