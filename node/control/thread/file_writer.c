#include "node/control/thread/file_writer.h"

#include "base/error.h"
#include "base/whole_file.h"
#include "node/control/thread/state_file.h"
#include "node/os/clock.h"
#include "node/os/thread.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WRITE_AGAIN_MS 500 /* after a failed write */

/* Times are monotonic. */
struct file_writer {
    /* constant */
    struct file_writer_options options;
    char path[STATE_PATH_SIZE];

    /* the owner */
    pthread_t thread;
    bool has_thread;
    bool is_busy;
    uint64_t began_ms, took_ms;
    uint64_t ready_at_ms;
    int error; /* of the last write that was polled */

    /* under `lock` */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool is_writing; /* the thread owns `content` meanwhile */
    bool is_closed;
    struct buf content;
    int result; /* an errno, of the last write that has ended */
    uint64_t ended_ms;
};

static void release(struct file_writer *writer)
{
    buf_deinit(&writer->content);
    pthread_cond_destroy(&writer->changed);
    pthread_mutex_destroy(&writer->lock);
    free(writer);
}

static void end_write_locked(struct file_writer *writer, int error)
{
    writer->is_writing = false;
    writer->result = error;
    writer->ended_ms = clock_monotonic_ms();
    pthread_cond_broadcast(&writer->changed);
    if (writer->options.ended != NULL) {
        writer->options.ended(writer->options.context);
    }
}

static void *run(void *context)
{
    struct file_writer *writer = context;
    thread_set_name("torc-state");
    pthread_mutex_lock(&writer->lock);
    while (!writer->is_closed) {
        if (!writer->is_writing) {
            pthread_cond_wait(&writer->changed, &writer->lock);
            continue;
        }
        pthread_mutex_unlock(&writer->lock);
        const int result = whole_file_replace(writer->path, buf_bytes(&writer->content));
        const int error = result == TORC_OK ? 0 : errno;
        pthread_mutex_lock(&writer->lock);
        if (!writer->is_closed) {
            end_write_locked(writer, error);
        }
    }
    const bool is_abandoned = writer->is_writing;
    pthread_mutex_unlock(&writer->lock);
    if (is_abandoned) {
        release(writer);
    }
    return NULL;
}

struct file_writer *file_writer_create(const struct file_writer_options *options)
{
    struct file_writer *writer = calloc(1, sizeof(*writer));
    if (writer == NULL) {
        return NULL;
    }
    writer->options = *options;
    snprintf(writer->path, sizeof(writer->path), "%s/%s", options->folder, options->name);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&writer->changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&writer->lock, NULL);
    return writer;
}

void file_writer_destroy(struct file_writer *writer)
{
    if (writer == NULL) {
        return;
    }
    const pthread_t thread = writer->thread;
    pthread_mutex_lock(&writer->lock);
    const bool is_abandoned = writer->is_writing;
    writer->is_closed = true;
    pthread_cond_broadcast(&writer->changed);
    pthread_mutex_unlock(&writer->lock);
    if (is_abandoned) {
        pthread_detach(thread);
        return;
    }
    if (writer->has_thread) {
        pthread_join(thread, NULL);
    }
    release(writer);
}

bool file_writer_is_ready(const struct file_writer *writer)
{
    return !writer->is_busy && clock_monotonic_ms() >= writer->ready_at_ms;
}

bool file_writer_is_busy(const struct file_writer *writer)
{
    return writer->is_busy;
}

void file_writer_begin(struct file_writer *writer, struct buf *content)
{
    assert(!writer->is_busy);
    int error = content->failed ? ENOMEM : 0;
    if (error == 0 && !writer->has_thread) {
        error = pthread_create(&writer->thread, NULL, run, writer);
        writer->has_thread = error == 0;
    }
    writer->is_busy = true;
    writer->began_ms = clock_monotonic_ms();
    pthread_mutex_lock(&writer->lock);
    writer->content = *content;
    *content = (struct buf){0};
    if (error == 0) {
        writer->is_writing = true;
        pthread_cond_broadcast(&writer->changed);
    } else {
        end_write_locked(writer, error);
    }
    pthread_mutex_unlock(&writer->lock);
}

static void note_result(struct file_writer *writer, int error)
{
    if (error != 0 && writer->error == 0) {
        log_error(writer->options.log, "cannot write %s: %s; %s. Make room, or repair the disk",
                  writer->path, strerror(error), writer->options.consequence);
    } else if (error == 0 && writer->error != 0) {
        log_info(writer->options.log, "%s can be written again", writer->path);
    }
    writer->error = error;
}

int file_writer_poll(struct file_writer *writer)
{
    if (!writer->is_busy) {
        return TORC_EAGAIN;
    }
    pthread_mutex_lock(&writer->lock);
    writer->is_busy = writer->is_writing;
    const int error = writer->result;
    const uint64_t ended_ms = writer->ended_ms;
    pthread_mutex_unlock(&writer->lock);
    if (writer->is_busy) {
        return TORC_EAGAIN;
    }
    buf_deinit(&writer->content);
    writer->took_ms = ended_ms - writer->began_ms;
    writer->ready_at_ms = error == 0 ? 0 : ended_ms + WRITE_AGAIN_MS;
    note_result(writer, error);
    return error == 0 ? TORC_OK : TORC_EIO;
}

bool file_writer_await(struct file_writer *writer, uint64_t until_ms)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                   .tv_nsec = (long)(until_ms % 1000) * 1000000};
    int waited = 0;
    pthread_mutex_lock(&writer->lock);
    while (writer->is_writing && waited != ETIMEDOUT) {
        waited = pthread_cond_timedwait(&writer->changed, &writer->lock, &until);
    }
    const bool has_ended = !writer->is_writing;
    pthread_mutex_unlock(&writer->lock);
    return has_ended;
}

int file_writer_error(const struct file_writer *writer)
{
    const bool hangs =
        writer->is_busy && clock_monotonic_ms() >= writer->began_ms + FILE_WRITER_HANG_MS;
    return hangs ? ETIMEDOUT : writer->error;
}

uint64_t file_writer_took_ms(const struct file_writer *writer)
{
    return writer->took_ms;
}
