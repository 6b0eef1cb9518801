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
    *file = (struct new_file){.path = path, .replaces = replaces};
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
    return ftruncate(file->fd, 0) == 0 && lseek(file->fd, 0, SEEK_SET) == 0 ? TORC_OK : TORC_EIO;
}

int new_file_commit(struct new_file *file)
{
    assert(file->is_open);
    if (fsync(file->fd) != 0) {
        return TORC_EIO;
    }
    const unsigned flags = file->replaces ? 0 : RENAME_NOREPLACE;
    int result = renameat2(AT_FDCWD, file->temporary, AT_FDCWD, file->path, flags);
    if (result == 0) {
        file->temporary[0] = '\0';
    } else if (errno == EINVAL && flags != 0) {
        result = link(file->temporary, file->path); /* NFS lacks the flag */
    }
    if (result != 0) {
        return errno == EEXIST ? TORC_EEXIST : TORC_EIO;
    }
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
