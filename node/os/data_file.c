#include "node/os/data_file.h"

#include "base/error.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

#define ZFS_MAGIC 0x2fc12fc1 /* OpenZFS is no part of the kernel, so linux/magic.h lacks it */

int data_folder_make(const char *folder)
{
    char parent[PATH_MAX];
    if (mkdir(folder, 0700) != 0) {
        return errno == EEXIST ? TORC_OK : TORC_EIO;
    }
    snprintf(parent, sizeof(parent), "%s/..", folder);
    return data_folder_sync(parent);
}

int data_folder_list(const char *folder, void (*visit)(void *context, const char *name),
                     void *context)
{
    DIR *entries = opendir(folder);
    if (entries == NULL) {
        return errno == ENOENT ? TORC_OK : TORC_EIO;
    }
    for (const struct dirent *entry = readdir(entries); entry != NULL; entry = readdir(entries)) {
        visit(context, entry->d_name);
    }
    closedir(entries);
    return TORC_OK;
}

int data_folder_sync(const char *folder)
{
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int result = fd >= 0 && fsync(fd) == 0 ? TORC_OK : TORC_EIO;
    if (fd >= 0) {
        data_file_close(fd);
    }
    return result;
}

uint64_t data_folder_room(const char *folder)
{
    struct statvfs system;
    return statvfs(folder, &system) == 0 && system.f_blocks > 0
               ? (uint64_t)system.f_bavail * system.f_frsize
               : UINT64_MAX;
}

void data_folder_reclaim(const char *folder)
{
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)syncfs(fd); /* after a failure, the caller finds no more room than before */
        (void)close(fd);
    }
}

bool data_folder_is_in_memory(const char *folder)
{
    struct statfs system;
    return statfs(folder, &system) == 0 &&
           (system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC);
}

int data_file_create(const char *path, int *fd)
{
    *fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return *fd >= 0 ? TORC_OK : TORC_EIO;
}

int data_file_open(const char *path, int *fd, uint64_t *size)
{
    struct stat status;
    *fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO must not block it */
    if (*fd < 0) {
        return errno == ENOENT ? TORC_ENOTFOUND : TORC_EIO;
    }
    if (fstat(*fd, &status) != 0) {
        data_file_close(*fd);
        *fd = -1;
        return TORC_EIO;
    }
    *size = (uint64_t)status.st_size;
    return TORC_OK;
}

/* ZFS accepts O_DIRECT, but passes at least the writes that are not whole records through its own
 * cache, which data_file_is_cached cannot see. */
static bool is_on_zfs(int fd)
{
    struct statfs system;
    return fstatfs(fd, &system) == 0 && system.f_type == ZFS_MAGIC;
}

int data_file_open_locked(const char *path, int *fd, bool *is_direct)
{
    const int opened = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    *fd = -1;
    if (opened < 0) {
        return TORC_EIO;
    }
    if (flock(opened, LOCK_EX | LOCK_NB) != 0 || fchmod(opened, 0600) != 0) {
        data_file_close(opened);
        return errno == EWOULDBLOCK ? TORC_EEXIST : TORC_EIO;
    }
    *fd = opened;
    *is_direct = fcntl(opened, F_SETFL, O_DIRECT) == 0 && !is_on_zfs(opened);
    return TORC_OK;
}

void data_file_close(int fd)
{
    const int error = errno;
    close(fd);
    errno = error;
}

int data_file_size(const char *path, int fd, uint64_t *size)
{
    struct stat named;
    struct stat opened;
    if (stat(path, &named) != 0) {
        return errno == ENOENT || errno == ENOTDIR ? TORC_ENOTFOUND : TORC_EIO;
    }
    if (fd >= 0 && fstat(fd, &opened) != 0) {
        return TORC_EIO;
    }
    if (fd >= 0 && (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino)) {
        return TORC_ENOTFOUND;
    }
    *size = (uint64_t)named.st_size;
    return TORC_OK;
}

int data_file_read(int fd, uint64_t offset, char *out, size_t size)
{
    for (size_t done = 0; done < size;) {
        const ssize_t got = pread(fd, out + done, size - done, (off_t)(offset + done));
        if (got == 0 || (got < 0 && errno != EINTR)) {
            errno = got == 0 ? EIO : errno;
            return TORC_EIO;
        }
        done += got > 0 ? (size_t)got : 0;
    }
    return TORC_OK;
}

int data_file_write(int fd, uint64_t offset, struct bytes data)
{
    for (size_t done = 0; done < data.size;) {
        const ssize_t put = pwrite(fd, data.data + done, data.size - done, (off_t)(offset + done));
        if (put < 0 && errno != EINTR) {
            return TORC_EIO;
        }
        done += put > 0 ? (size_t)put : 0;
    }
    return TORC_OK;
}

int data_file_sync(int fd)
{
    return fdatasync(fd) == 0 ? TORC_OK : TORC_EIO;
}

int data_file_truncate(int fd, uint64_t size)
{
    return ftruncate(fd, (off_t)size) == 0 ? TORC_OK : TORC_EIO;
}

int data_file_allocate(int fd, uint64_t offset, uint64_t size)
{
    return fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size) == 0 ? TORC_OK : TORC_EIO;
}

uint64_t data_file_trim(const char *path)
{
    struct stat file;
    if (stat(path, &file) != 0) {
        return 0;
    }
    const off_t beyond = (off_t)file.st_blocks * S_BLKSIZE - file.st_size;
    return beyond > file.st_blksize && truncate(path, file.st_size) == 0 ? (uint64_t)beyond : 0;
}

bool data_file_is_cached(int fd, uint64_t offset)
{
    const size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    void *page =
        mmap(NULL, page_size, PROT_READ, MAP_SHARED, fd, (off_t)(offset - offset % page_size));
    if (page == MAP_FAILED) {
        return false;
    }
    unsigned char state = 0;
    const bool is_cached = mincore(page, page_size, &state) == 0 && (state & 1) != 0;
    munmap(page, page_size);
    return is_cached;
}

void data_file_uncache(int fd)
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

int data_file_remove(const char *path)
{
    return unlink(path) == 0 || errno == ENOENT ? TORC_OK : TORC_EIO;
}

int data_file_rename(const char *path, const char *new_path)
{
    return rename(path, new_path) == 0 || errno == ENOENT ? TORC_OK : TORC_EIO;
}
