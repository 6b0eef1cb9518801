#include "tests/sim/real/state_files.h"

#include "base/error.h"
#include "node/control/thread/file_writer.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

struct inode {
    struct buf content;
    bool is_synced;
};

/* A name in the folder. */
struct file {
    struct file *next;
    char path[128];
    struct inode *cached, *stored; /* now, and on the disk; NULL = there is no such file */
};

/* The network deals the numbers, and its close takes them back. */
struct open_file {
    struct open_file *next;
    const struct process *process;
    int fd;
    struct inode *inode; /* NULL = the folder */
};

static struct open_file *open_files; /* the newest first */
static uint64_t hangs_until[NODE_HOSTS];

static struct file *file_at(const char *path)
{
    struct host *host = host_self();
    struct file *file = host->files;
    while (file != NULL && strcmp(file->path, path) != 0) {
        file = file->next;
    }
    if (file == NULL) {
        file = world_allocate(sizeof(*file));
        snprintf(file->path, sizeof(file->path), "%s", path);
        file->next = host->files;
        host->files = file;
    }
    return file;
}

static struct open_file *find_open(int fd)
{
    struct open_file *open = open_files;
    while (open != NULL && (open->fd != fd || open->process != process_self())) {
        open = open->next;
    }
    return open;
}

/* ---- faults ---- */

void state_files_lose_power(const struct host *host)
{
    for (struct file *file = host->files; file != NULL; file = file->next) {
        if (file->cached != file->stored && chance(0.5)) {
            trace("%s: disk: the last change of %s is lost", host->name, file->path);
            file->cached = file->stored;
        }
        file->stored = file->cached;
        if (file->cached != NULL && !file->cached->is_synced) {
            file->cached->content.end = draw(0, buf_size(&file->cached->content));
            file->cached->is_synced = true;
        }
    }
}

struct buf *state_files_content(const struct host *host, const char *name)
{
    assert(host->is_off);
    for (struct file *file = host->files; file != NULL; file = file->next) {
        const char *slash = strrchr(file->path, '/');
        if (slash != NULL && strcmp(slash + 1, name) == 0 && file->cached != NULL) {
            return &file->cached->content;
        }
    }
    return NULL;
}

void state_files_hang(const struct host *host, uint64_t time)
{
    trace("fault: the state directory of %s hangs for %.0f ms", host->name, (double)time / MS);
    hangs_until[host->index] = world_now() + time;
}

/* ---- what the node calls ---- */

void __real_file_writer_begin(struct file_writer *writer, struct buf *content);
REPLACE(void, file_writer_begin, struct file_writer *writer, struct buf *content)
{
    __real_file_writer_begin(writer, content);
    while (is_planted(STATE_AWAITED) && !file_writer_await(writer, 0)) {
        fiber_sleep(MS);
    }
}

REPLACE(int, mkdir, const char *path, mode_t mode)
{
    (void)path;
    (void)mode;
    return 0;
}

REPLACE(int, flock, int fd, int operation)
{
    (void)fd;
    (void)operation;
    return 0;
}

/* Opens the lock, the folder, or a new file. */
REPLACE(int, open, const char *path, int flags, ...)
{
    struct host *host = host_self();
    const bool creates = (flags & O_EXCL) != 0;
    assert(creates || (flags & O_DIRECTORY) != 0 || strstr(path, "/lock") != NULL);
    if (creates && host->disk_full) {
        host->state_failed_at = world_now();
        causes_note(CAUSE_STATE_DIRECTORY, host, 0);
        errno = ENOSPC;
        return -1;
    }
    const int fd = socket_create(false);
    struct open_file *open = find_open(fd);
    if (open == NULL) {
        open = world_allocate(sizeof(*open));
        *open = (struct open_file){.next = open_files, .process = process_self(), .fd = fd};
        open_files = open;
    }
    open->inode = creates ? world_allocate(sizeof(*open->inode)) : NULL;
    if (creates) {
        file_at(path)->cached = open->inode;
    }
    return fd;
}

REPLACE(int, open64, const char *path, int flags, ...)
{
    return __wrap_open(path, flags);
}

bool state_files_write(int fd, const void *data, size_t size)
{
    const struct open_file *open = find_open(fd);
    if (open != NULL) {
        world_append(&open->inode->content, data, size);
    }
    return open != NULL;
}

static void take_sync_time(const struct host *host)
{
    fiber_sleep(draw(50, 2 * MS) + disk_sync_delay(host));
    while (world_now() < hangs_until[host->index]) {
        causes_note(CAUSE_STATE_DIRECTORY, host, 50 * MS);
        fiber_sleep(50 * MS);
    }
}

REPLACE(int, fsync, int fd)
{
    const struct host *host = host_self();
    struct inode *inode = find_open(fd)->inode;
    take_sync_time(host);
    if (inode != NULL) {
        inode->is_synced = !is_planted(STATE_UNSYNCED);
    } else if (!is_planted(FOLDER_UNSYNCED)) {
        for (struct file *file = host->files; file != NULL; file = file->next) {
            file->stored = file->cached;
        }
    }
    return 0;
}

REPLACE(int, rename, const char *path, const char *new_path)
{
    struct file *file = file_at(path);
    if (file->cached == NULL) {
        errno = ENOENT;
        return -1;
    }
    file_at(new_path)->cached = file->cached;
    file->cached = NULL;
    return 0;
}

REPLACE(int, unlink, const char *path)
{
    file_at(path)->cached = NULL;
    return 0;
}

REPLACE(int, whole_file_read, const char *path, size_t size_max, struct buf *out)
{
    const struct inode *inode = file_at(path)->cached;
    if (inode == NULL) {
        errno = ENOENT;
        return TORC_ENOTFOUND;
    }
    assert(buf_size(&inode->content) <= size_max);
    world_append(out, buf_head(&inode->content), buf_size(&inode->content));
    return TORC_OK;
}
