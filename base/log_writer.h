/*
 * Makes writes non-blocking where O_NONBLOCK cannot. Linux ignores that flag for a regular file,
 * and we must not set it on a pipe or socket that other processes share. A disk or reader that
 * hangs would then stop each thread that logs. A thread of the writer makes the system call
 * instead, and the caller waits only briefly for it. One caller at a time, of any thread.
 */
#ifndef TORC_BASE_LOG_WRITER_H
#define TORC_BASE_LOG_WRITER_H

#include "base/bytes.h"

#include <sys/types.h>

/* Long enough for a busy machine, so that a line is in the file when its writer goes on. Short
 * beside the default lease. */
#define LOG_WRITER_WAIT_MS 500

struct log_writer;

/* `fd` is borrowed. NULL if writes to it never block, or if there is no memory or thread. */
struct log_writer *log_writer_create(int fd);
/* Does not wait for a write that hangs. `writer` may be NULL. */
void log_writer_destroy(struct log_writer *writer);

/* True if a write would wait for the reader of a pipe, socket or terminal. Async-signal-safe. */
bool log_writer_is_full(const struct log_writer *writer);

/* As write(2), of 1 to PIPE_BUF bytes. After EAGAIN the write may still go on: call again with the
 * same bytes to get its result. Only the first call waits. Async-signal-safe. */
ssize_t log_writer_write(struct log_writer *writer, struct bytes bytes);

#endif
