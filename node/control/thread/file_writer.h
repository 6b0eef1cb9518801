/*
 * Replaces one small file on a thread of its own, so that the control thread waits for no disk. A
 * write is that of whole_file_replace: atomic and durable.
 *
 *      ready ──begin──► busy ──poll──► ready; after a failure only 500 ms later
 *
 * The first failure in a row is logged, and so is the next success. One owner, which calls all
 * functions.
 */
#ifndef TORC_NODE_CONTROL_THREAD_FILE_WRITER_H
#define TORC_NODE_CONTROL_THREAD_FILE_WRITER_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/log.h"

#include <stdbool.h>
#include <stdint.h>

/* A write that has not ended after so long counts as failing. */
#define FILE_WRITER_HANG_MS 5000

struct file_writer;

struct file_writer_options {
    const char *folder, *name; /* of the file; copied */
    const struct log *log;     /* borrowed until file_writer_destroy */
    const char *consequence;   /* of a failure, for the log; static */
    /* Called on the writer's thread when a write has ended; NULL = the owner only polls. */
    void (*ended)(void *context);
    void *context;
};

/* NULL without memory. The thread starts with the first write. */
struct file_writer *file_writer_create(const struct file_writer_options *options);
/* Does not wait for a write that is under way: the thread then frees the writer. Such a write may
 * still replace the file, so the process should exit. NULL is allowed. */
void file_writer_destroy(struct file_writer *writer);

/* True if a write should begin now, if there is anything to write. */
bool file_writer_is_ready(const struct file_writer *writer);
/* True from file_writer_begin until file_writer_poll has given the result. */
bool file_writer_is_busy(const struct file_writer *writer);
/* The writer must not be busy. Moves *content; if that has failed, the write fails too. */
void file_writer_begin(struct file_writer *writer, struct buf *content);
/* Gives the result of a write, once. 0: the file is durable. TORC_EIO: it is the old or the new
 * one. TORC_EAGAIN: no write has ended. */
int file_writer_poll(struct file_writer *writer) TORC_MUST_USE;
/* Waits until a write that is under way has ended. False: it has not by that time of the monotonic
 * clock. */
bool file_writer_await(struct file_writer *writer, uint64_t until_ms) TORC_MUST_USE;

/* The errno of the last write; ETIMEDOUT while a write hangs; 0 = all is well. */
int file_writer_error(const struct file_writer *writer);
/* How long the last write has taken. */
uint64_t file_writer_took_ms(const struct file_writer *writer);

#endif
