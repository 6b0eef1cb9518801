#include "client/import/job.h"

#include "base/error.h"
#include "client/engine/clock.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>

int job_fail(struct job *job, int error, const char *format, ...)
{
    if (job->failure[0] == '\0') {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(job->failure, sizeof(job->failure), format, arguments);
        va_end(arguments);
    }
    return error;
}

int job_fail_memory(struct job *job)
{
    return job_fail(job, TORC_ENOMEM, "%s", torc_strerror(TORC_ENOMEM));
}

void job_recover(struct job *job, const char *next)
{
    char line[2 * JOB_FAILURE_SIZE];
    (void)snprintf(line, sizeof(line), "%s; %s", job->failure, next);
    job->failure[0] = '\0';
    if (job->say != NULL) {
        job->say(job->context, line);
    }
}

void job_begin(struct job *job, const char *activity, uint64_t total)
{
    job->activity = activity;
    job->done = 0;
    job->total = total;
}

/* Leaves out signals that are ignored, as under nohup: once blocked, they would become pending. */
static sigset_t stopping_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            (void)sigaddset(&set, numbers[i]);
        }
    }
    return set;
}

void job_hold_signals(bool held)
{
    const sigset_t set = stopping_signals();
    (void)pthread_sigmask(held ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
}

void job_forget_signals(void)
{
    const sigset_t set = stopping_signals();
    while (sigtimedwait(&set, NULL, &(struct timespec){0}) > 0) {
    }
}

bool job_is_interrupted(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGINT) == 1 || sigismember(&pending, SIGTERM) == 1 ||
            sigismember(&pending, SIGHUP) == 1);
}

int job_check(struct job *job)
{
    if (job_is_interrupted()) {
        return job_fail(job, JOB_INTERRUPTED, "interrupted");
    }
    if (job->tick == NULL || clock_now_ms() < job->next_tick_ms) {
        return TORC_OK;
    }
    job->next_tick_ms = UINT64_MAX; /* the tick may call job_check, and must not recurse */
    const int result = job->tick(job->context);
    job->next_tick_ms = clock_now_ms() + JOB_TICK_MS;
    return result;
}

uint64_t job_unix_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

const char *job_quote(struct bytes key, char out[QUOTE_SIZE])
{
    size_t at = 0;
    out[at++] = '\'';
    for (size_t i = 0; i < key.size && i < QUOTED_BYTES_MAX; i++) {
        const unsigned char c = (unsigned char)key.data[i];
        at +=
            (size_t)snprintf(out + at, QUOTE_SIZE - at, c >= ' ' && c < 0x7f ? "%c" : "\\x%02x", c);
    }
    (void)snprintf(out + at, QUOTE_SIZE - at, "%s'", key.size > QUOTED_BYTES_MAX ? "..." : "");
    return out;
}
