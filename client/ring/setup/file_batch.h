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
    struct batch_entry *first, *last; /* owned */
    struct buf lost;                  /* has failed once there was no memory for an entry */
};

void file_batch_deinit(struct file_batch *batch);

/* These three copy the path. A lack of memory shows in file_batch_write. */
void file_batch_add_folder(struct file_batch *batch, const char *path);
/* These return the buffer for the file's content; borrowed until file_batch_deinit. Only the
 * second may overwrite a file. */
struct buf *file_batch_add(struct file_batch *batch, const char *path);
struct buf *file_batch_replace(struct file_batch *batch, const char *path);

/* Writes the entries in their order. Each file appears whole. 0; TORC_ENOMEM, and nothing is
 * written; or TORC_EIO, with errno and the borrowed *failed_path. After TORC_EIO, what the batch
 * has added is removed again. What it has replaced stays. */
int file_batch_write(const struct file_batch *batch, const char **failed_path) TORC_MUST_USE;

#endif
