/*
 * Files and folders that are first collected in memory, and then written together. Only their owner
 * may read them. One thread, the only one of its process.
 */
#ifndef TORC_CLIENT_RING_FILE_BATCH_H
#define TORC_CLIENT_RING_FILE_BATCH_H

#include "base/buf.h"

struct batch_entry;

/* Zeroed = empty. */
struct file_batch {
    bool replaces;                    /* its files may exist already */
    struct batch_entry *first, *last; /* owned */
    struct buf lost;                  /* has failed once there was no memory for an entry */
};

void file_batch_deinit(struct file_batch *batch);

/* These two copy the path. A lack of memory shows in file_batch_write. */
void file_batch_add_folder(struct file_batch *batch, const char *path);
/* Returns the buffer for the file's content; borrowed until file_batch_deinit. */
struct buf *file_batch_add(struct file_batch *batch, const char *path);

/* Writes the entries in their order. Each file appears whole. 0; TORC_ENOMEM, and nothing is
 * written; or TORC_EIO, with errno and the borrowed *failed_path. After TORC_EIO, what the batch
 * has written is removed again, unless it `replaces`. */
int file_batch_write(const struct file_batch *batch, const char **failed_path) TORC_MUST_USE;

#endif
