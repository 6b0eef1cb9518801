#include "base/log_writer.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000L

/* It uses semaphores, because a signal handler may post them. */
struct log_writer {
    int fd;
    bool is_socket; /* it needs no thread, since each send can be told not to wait */
    sem_t asked, done;
    bool is_writing;        /* callers: the result of a write is not taken yet */
    _Atomic size_t size;    /* of `text`; the thread takes it. 0 = the thread is to end */
    _Atomic ssize_t result; /* a size, or a negative errno */
    char text[PIPE_BUF];
};

static void *run(void *context)
{
    struct log_writer *writer = context;
    (void)pthread_setname_np(pthread_self(), "torc-log");
    for (;;) {
        if (sem_wait(&writer->asked) != 0) {
            continue;
        }
        const size_t size = atomic_exchange(&writer->size, 0);
        if (size == 0) {
            free(writer);
            return NULL;
        }
        const ssize_t written = write(writer->fd, writer->text, size);
        atomic_store(&writer->result, written < 0 ? -errno : written);
        sem_post(&writer->done);
    }
}

static bool may_block(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 &&
           (S_ISREG(status.st_mode) || (fcntl(fd, F_GETFL) & O_NONBLOCK) == 0);
}

struct log_writer *log_writer_create(int fd)
{
    struct log_writer *writer = may_block(fd) ? calloc(1, sizeof(*writer)) : NULL;
    if (writer == NULL) {
        return NULL;
    }
    struct stat status;
    writer->fd = fd;
    writer->is_socket = fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
    if (writer->is_socket) {
        return writer;
    }
    sem_init(&writer->asked, 0, 0);
    sem_init(&writer->done, 0, 0);
    /* The thread takes no signals: a handler that logs would wait for its own thread. */
    sigset_t all, before;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = pthread_create(&thread, NULL, run, writer);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0) {
        free(writer);
        return NULL;
    }
    pthread_detach(thread);
    return writer;
}

void log_writer_destroy(struct log_writer *writer)
{
    if (writer == NULL || writer->is_socket) {
        free(writer);
    } else {
        sem_post(&writer->asked); /* the thread frees the writer */
    }
}

static bool await_result(struct log_writer *writer)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += LOG_WRITER_WAIT_MS * (SECOND_NS / 1000);
    until.tv_sec += until.tv_nsec / SECOND_NS;
    until.tv_nsec %= SECOND_NS;
    while (sem_clockwait(&writer->done, CLOCK_MONOTONIC, &until) != 0) {
        if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

bool log_writer_is_full(const struct log_writer *writer)
{
    return poll(&(struct pollfd){.fd = writer->fd, .events = POLLOUT}, 1, 0) == 0;
}

ssize_t log_writer_write(struct log_writer *writer, struct bytes bytes)
{
    assert(bytes.size > 0);
    assert(bytes.size <= sizeof(writer->text));
    if (writer->is_socket) {
        return send(writer->fd, bytes.data, bytes.size, MSG_DONTWAIT);
    }
    if (writer->is_writing) {
        writer->is_writing = sem_trywait(&writer->done) != 0;
    } else if (log_writer_is_full(writer)) {
        errno = EAGAIN; /* or a slow reader would make the caller wait for each line */
        return -1;
    } else {
        memcpy(writer->text, bytes.data, bytes.size);
        atomic_store(&writer->size, bytes.size);
        sem_post(&writer->asked);
        writer->is_writing = !await_result(writer);
    }
    const ssize_t result = writer->is_writing ? -EAGAIN : atomic_load(&writer->result);
    errno = result < 0 ? (int)-result : errno;
    return result < 0 ? -1 : result;
}
