#include "base/whole_file.h"

#include "base/error.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* ---- writing ---- */

static int write_all(int fd, struct bytes data)
{
    while (data.size > 0) {
        ssize_t written = write(fd, data.data, data.size);
        if (written < 0 && errno != EINTR) {
            return TORC_EIO;
        }
        if (written > 0) {
            data.data += written;
            data.size -= (size_t)written;
        }
    }
    return TORC_OK;
}

int whole_file_sync_folder(const char *path)
{
    char folder[PATH_MAX];
    snprintf(folder, sizeof(folder), "%s", path);
    int fd = open(dirname(folder), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = fd >= 0 && fsync(fd) == 0 ? TORC_OK : TORC_EIO;
    if (fd >= 0) {
        close(fd);
    }
    return result;
}

int whole_file_replace(const char *path, struct bytes data)
{
    char temporary[1300];
    snprintf(temporary, sizeof(temporary), "%s.new", path);
    unlink(temporary); /* a file left by a crash may have other permissions */
    int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return TORC_EIO;
    }
    int result = write_all(fd, data) == TORC_OK && fsync(fd) == 0 && rename(temporary, path) == 0
                     ? whole_file_sync_folder(path)
                     : TORC_EIO;
    int error = errno;
    close(fd);
    if (result != TORC_OK) {
        unlink(temporary);
    }
    errno = error;
    return result;
}

/* ---- reading ---- */

/* Reads one byte more than `size_max`, to detect a file that is too long. */
int whole_file_read_fd(int fd, size_t size_max, struct buf *out)
{
    while (buf_size(out) <= size_max) {
        if (buf_room(out) == 0 && buf_reserve(out, 64u * 1024) != TORC_OK) {
            return TORC_ENOMEM;
        }
        ssize_t got = read(fd, buf_tail(out), buf_room(out));
        if (got < 0 && errno != EINTR) {
            return TORC_EIO;
        }
        if (got == 0) {
            return TORC_OK;
        }
        buf_commit(out, got < 0 ? 0 : (size_t)got);
    }
    return TORC_ETOOBIG;
}

int whole_file_read(const char *path, size_t size_max, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? TORC_ENOTFOUND : TORC_EIO;
    }
    int result = whole_file_read_fd(fd, size_max, out);
    int error = errno;
    close(fd);
    errno = error;
    return result;
}
