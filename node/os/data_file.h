/*
 * The file system calls that persistence and flash use, in one place so that the simulator can
 * replace them. Every function may block on the disk. They return 0, or TORC_EIO with errno set.
 */
#ifndef TORC_NODE_OS_DATA_FILE_H
#define TORC_NODE_OS_DATA_FILE_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

/* Creates the folder durably, unless it exists. Its parent must exist. */
int data_folder_make(const char *folder) TORC_MUST_USE;
/* Visits the name of each entry. A folder that does not exist has none. */
int data_folder_list(const char *folder, void (*visit)(void *context, const char *name),
                     void *context) TORC_MUST_USE;
/* Makes the folder's list of files durable. */
int data_folder_sync(const char *folder) TORC_MUST_USE;
/* Free bytes of the folder's file system; UINT64_MAX if that is not known. */
uint64_t data_folder_room(const char *folder);
/* Makes the space of deleted data free now. btrfs otherwise does that at its next commit. It writes
 * all that waits for the folder's file system, which may take long. */
void data_folder_reclaim(const char *folder);
/* True if the folder's files take RAM, as on tmpfs. */
bool data_folder_is_in_memory(const char *folder);

/* Creates a file for writing. It must not exist yet. */
int data_file_create(const char *path, int *fd) TORC_MUST_USE;
/* Opens a file for reading. May also return TORC_ENOTFOUND. */
int data_file_open(const char *path, int *fd, uint64_t *size) TORC_MUST_USE;
/* Opens or creates a file that only its owner may use, and locks it. Transfers must be
 * aligned. *is_direct is false if they are known not to bypass the kernel's cache. TORC_EEXIST:
 * another process has the lock. */
int data_file_open_locked(const char *path, int *fd, bool *is_direct) TORC_MUST_USE;
void data_file_close(int fd);
/* The size of the file at `path`. TORC_ENOTFOUND if there is none, or if `fd` is not -1 and the
 * path names another file than `fd`. */
int data_file_size(const char *path, int fd, uint64_t *size) TORC_MUST_USE;
/* These two transfer all the bytes, or fail. */
int data_file_read(int fd, uint64_t offset, char *out, size_t size) TORC_MUST_USE;
int data_file_write(int fd, uint64_t offset, struct bytes data) TORC_MUST_USE;
/* After a failure, any data written since the last successful sync may be lost. */
int data_file_sync(int fd) TORC_MUST_USE;
int data_file_truncate(int fd, uint64_t size) TORC_MUST_USE;
/* Allocates room for `size` bytes from `offset` on, without changing the file's size. */
int data_file_allocate(int fd, uint64_t offset, uint64_t size) TORC_MUST_USE;
/* Frees the room that is allocated beyond the file's end. Returns how many bytes that was. */
uint64_t data_file_trim(const char *path);
/* True if the kernel's page cache has the byte at `offset`. False also if the kernel does not say.
 */
bool data_file_is_cached(int fd, uint64_t offset);
/* Drops synced pages from the kernel's cache, so that the next read comes from the disk. */
void data_file_uncache(int fd);
/* These succeed if there is no such file. */
int data_file_remove(const char *path) TORC_MUST_USE;
int data_file_rename(const char *path, const char *new_path) TORC_MUST_USE;

#endif
