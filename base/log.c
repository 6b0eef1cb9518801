#include "base/log.h"

#include "base/buf.h"
#include "base/log_line.h"
#include "base/log_writer.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define RARE_FORMATS_MAX 64 /* more than the code has; any further ones share the last limit */
#define SEND_MS_MAX 100     /* a slow disk gets the rest of the waiting lines later */
#define FLUSH_STEP_MS 10
#define FLUSH_MS_MAX 5000 /* for a reader that is slow, but does take lines */
/* Some applications flush all the time. Flushes get only this part of a short list of events. */
#define FLUSH_EVENTS_DIVISOR 4

/* What one format of log_rare has written in its present period. */
struct rare_limit {
    const char *format;
    uint64_t until_ms; /* monotonic clock */
    uint64_t hashes[LOG_RARE_LINES_MAX];
    size_t count;
    uint64_t suppressed; /* since its last line */
};

/* Entry number n of a list is at index n modulo the list's size. */
struct log_history {
    pthread_mutex_t lock; /* of all fields; no other lock is taken under it */
    struct log_stats stats;
    uint64_t line_count;
    uint64_t next_line; /* the first one that waits */
    uint64_t untold;    /* dropped lines of which the reader does not know yet */
    struct log_line out;
    size_t out_at;             /* the reader has taken so many bytes of `out` */
    struct log_writer *writer; /* made for the first line; NULL = the descriptor needs none */
    uint64_t event_counts[LOG_EVENT_KINDS];
    struct rare_limit limits[RARE_FORMATS_MAX];
    struct log_entry lines[LOG_LINES_MAX];
    struct log_entry events[LOG_EVENT_KINDS][LOG_EVENTS_MAX];
};

void log_init(struct log *log, int fd, enum log_level level, const char *name)
{
    *log = (struct log){.fd = fd, .level = (int)level, .name = name};
}

struct log_history *log_history_create(void)
{
    struct log_history *history = calloc(1, sizeof(*history));
    if (history != NULL) {
        pthread_mutex_init(&history->lock, NULL);
    }
    return history;
}

void log_history_destroy(struct log_history *history)
{
    if (history != NULL) {
        log_writer_destroy(history->writer);
        pthread_mutex_destroy(&history->lock);
        free(history);
    }
}

static uint64_t now_ms(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* ---- output ---- */

/* Async-signal-safe. The text is cut if it is too long. */
static void set_entry(struct log_entry *entry, enum log_level level, const char *text)
{
    *entry = (struct log_entry){.time_ms = now_ms(CLOCK_REALTIME), .event.level = level};
    memcpy(entry->text, text, strnlen(text, sizeof(entry->text) - 1));
    log_entry_clean(entry);
}

/* False if no line waits. */
static bool take_line_locked(const struct log *log)
{
    struct log_history *history = log->history;
    struct log_line *out = &history->out;
    if (history->untold > 0) {
        struct log_entry notice;
        out->size = 0;
        log_line_add_number(out, history->untold, (struct log_digits){10, 1});
        log_line_add(out, " lines are lost here, because the reader of the log did not take them");
        set_entry(&notice, LOG_WARNING, out->text);
        log_line_format(out, log, log->format, &notice);
        history->untold = 0;
    } else if (history->next_line < history->line_count) {
        log_line_format(out, log, log->format,
                        &history->lines[history->next_line++ % LOG_LINES_MAX]);
    } else {
        return false;
    }
    history->out_at = 0;
    return true;
}

/* True if lines wait for a reader that may still take them. */
static bool send_locked(const struct log *log)
{
    struct log_history *history = log->history;
    const uint64_t until_ms = now_ms(CLOCK_MONOTONIC) + SEND_MS_MAX;
    for (bool is_first = true; history->out_at < history->out.size || take_line_locked(log);
         is_first = false) {
        if (!is_first && now_ms(CLOCK_MONOTONIC) >= until_ms) {
            return true;
        }
        const struct bytes rest = {history->out.text + history->out_at,
                                   history->out.size - history->out_at};
        const ssize_t written = history->writer != NULL ? log_writer_write(history->writer, rest)
                                                        : write(log->fd, rest.data, rest.size);
        if (written <= 0) {
            return written < 0 && (errno == EAGAIN || errno == EINTR);
        }
        history->out_at += (size_t)written;
    }
    return false;
}

static void add_line_locked(const struct log *log, const struct log_entry *entry)
{
    struct log_history *history = log->history;
    (void)send_locked(log); /* the reader may have returned */
    assert(history->line_count - history->next_line <= LOG_LINES_MAX);
    if (history->line_count - history->next_line == LOG_LINES_MAX) {
        history->next_line++;
        history->untold++;
        history->stats.dropped++;
    }
    history->lines[history->line_count++ % LOG_LINES_MAX] = *entry;
    (void)send_locked(log);
}

static void write_past_history(const struct log *log, const struct log_entry *entry)
{
    struct log_line line;
    log_line_format(&line, log, log->format, entry);
    const ssize_t ignored = write(log->fd, line.text, line.size);
    (void)ignored; /* a log that cannot be written has nowhere to complain to */
}

void log_from_handler(const struct log *log, const char *text)
{
    struct log_entry entry;
    set_entry(&entry, LOG_ERROR, text);
    /* The interrupted thread may hold the lock. */
    if (log->history != NULL && pthread_mutex_trylock(&log->history->lock) == 0) {
        add_line_locked(log, &entry);
        pthread_mutex_unlock(&log->history->lock);
    } else if (log->history == NULL || log->history->writer == NULL ||
               !log_writer_is_full(log->history->writer)) {
        write_past_history(log, &entry);
    }
}

bool log_flush(const struct log *log, unsigned wait_ms)
{
    uint64_t next_line = 0;
    unsigned still_ms = 0;
    for (unsigned waited_ms = 0; log->history != NULL; waited_ms += FLUSH_STEP_MS) {
        bool waits = true;
        if (pthread_mutex_trylock(&log->history->lock) == 0) {
            waits = send_locked(log);
            still_ms = log->history->next_line == next_line ? still_ms : 0;
            next_line = log->history->next_line;
            pthread_mutex_unlock(&log->history->lock);
        }
        if (!waits || still_ms >= wait_ms || waited_ms >= FLUSH_MS_MAX) {
            return !waits;
        }
        (void)poll(NULL, 0, FLUSH_STEP_MS);
        still_ms += FLUSH_STEP_MS;
    }
    return true;
}

/* ---- rare lines ---- */

/* FNV-1a. It skips a number that follows a colon and ends a word, since that is a port. */
static uint64_t hash_without_ports(const char *text)
{
    uint64_t hash = 0xcbf29ce484222325;
    for (; *text != '\0'; text++) {
        hash = (hash ^ (unsigned char)*text) * 0x100000001b3;
        const char *end = *text == ':' ? text + 1 + strspn(text + 1, "0123456789") : NULL;
        if (end != NULL && (*end == '\0' || *end == ' ' || (*end == ':' && end[1] == ' '))) {
            text = end - 1;
        }
    }
    return hash;
}

/* False if the line is to be left out. Otherwise it may get a note of those that were. */
static bool admit_rare_locked(struct log_history *history, const char *format,
                              struct log_entry *entry)
{
    struct rare_limit *limit = history->limits;
    while (limit->format != NULL && limit->format != format &&
           limit < &history->limits[RARE_FORMATS_MAX - 1]) {
        limit++;
    }
    limit->format = format;
    if (now_ms(CLOCK_MONOTONIC) >= limit->until_ms) {
        limit->until_ms = now_ms(CLOCK_MONOTONIC) + LOG_RARE_PERIOD_MS;
        limit->count = 0;
    }
    const uint64_t hash = hash_without_ports(entry->text);
    bool is_new = limit->count < LOG_RARE_LINES_MAX;
    for (size_t i = 0; i < limit->count && is_new; i++) {
        is_new = limit->hashes[i] != hash;
    }
    if (!is_new) {
        limit->suppressed++;
        history->stats.suppressed++;
        return false;
    }
    limit->hashes[limit->count++] = hash;
    if (limit->suppressed > 0) {
        const size_t size = strlen(entry->text);
        (void)snprintf(entry->text + size, sizeof(entry->text) - size,
                       " (similar lines left out before: %" PRIu64 ")", limit->suppressed);
        limit->suppressed = 0;
    }
    return true;
}

/* ---- input ---- */

static bool shows(const struct log *log, enum log_level level)
{
    return log->fd >= 0 && (int)level >= atomic_load_explicit(&log->level, memory_order_relaxed);
}

/* `rare_format` is NULL unless the line is one of log_rare. */
static void add(const struct log *log, struct log_entry *entry, const char *rare_format)
{
    struct log_history *history = log->history;
    const enum log_event_kind kind = entry->event.kind;
    const int caller_errno = errno;
    entry->time_ms = now_ms(CLOCK_REALTIME);
    log_entry_clean(entry);
    if (history != NULL) {
        pthread_mutex_lock(&history->lock);
        if (kind != LOG_EVENT_NONE) {
            history->events[kind][history->event_counts[kind]++ % LOG_EVENTS_MAX] = *entry;
            history->stats.last_event_ms[kind] = entry->time_ms;
        }
        if (shows(log, entry->event.level) &&
            (rare_format == NULL || admit_rare_locked(history, rare_format, entry))) {
            if (history->line_count == 0) {
                history->writer = log_writer_create(log->fd);
            }
            add_line_locked(log, entry);
        }
        pthread_mutex_unlock(&history->lock);
    } else if (shows(log, entry->event.level)) {
        write_past_history(log, entry);
    }
    errno = caller_errno;
}

static void add_formatted(const struct log *log, struct log_event event, bool is_rare,
                          const char *format, va_list arguments) TORC_PRINTF(4, 0);
static void add_formatted(const struct log *log, struct log_event event, bool is_rare,
                          const char *format, va_list arguments)
{
    if (log != NULL && (shows(log, event.level) || event.kind != LOG_EVENT_NONE)) {
        struct log_entry entry = {.event = event};
        (void)vsnprintf(entry.text, sizeof(entry.text), format, arguments);
        add(log, &entry, is_rare ? format : NULL);
    }
}

void log_write(const struct log *log, enum log_level level, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_formatted(log, (struct log_event){.level = level}, false, format, arguments);
    va_end(arguments);
}

void log_rare(const struct log *log, enum log_level level, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_formatted(log, (struct log_event){.level = level}, true, format, arguments);
    va_end(arguments);
}

void log_event(const struct log *log, struct log_event event, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_formatted(log, event, false, format, arguments);
    va_end(arguments);
}

void log_rare_event(const struct log *log, enum log_event_kind kind, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_formatted(log, (struct log_event){.kind = kind, .level = LOG_INFO}, true, format,
                  arguments);
    va_end(arguments);
}

void log_quote(const struct log *log, enum log_level level, const char *source, const char *text,
               size_t size)
{
    if (shows(log, level)) {
        struct log_entry entry = {.event.level = level, .quote_at = strlen(source) + 2};
        (void)snprintf(entry.text, sizeof(entry.text), "%s: %.*s", source,
                       size < LOG_TEXT_SIZE ? (int)size : LOG_TEXT_SIZE, size == 0 ? "" : text);
        add(log, &entry, NULL);
    }
}

/* ---- reading ---- */

static uint64_t first_kept(uint64_t count, uint64_t size)
{
    return count > size ? count - size : 0;
}

void log_list_lines(const struct log *log, struct buf *out)
{
    struct log_history *history = log->history;
    if (history == NULL) {
        return;
    }
    pthread_mutex_lock(&history->lock);
    const uint64_t first = first_kept(history->line_count, LOG_LINES_MAX);
    for (uint64_t i = first; i < history->line_count; i++) {
        struct log_entry entry = history->lines[i % LOG_LINES_MAX];
        struct log_line line;
        if (entry.quote_at > 0) {
            (void)snprintf(entry.text + entry.quote_at, sizeof(entry.text) - entry.quote_at,
                           "(a user's text is left out)");
        }
        log_line_format(&line, log, LOG_TEXT, &entry);
        buf_append_format(out, "line%" PRIu64 ":%.*s\r\n", i - first, (int)line.size - 1,
                          line.text);
    }
    pthread_mutex_unlock(&history->lock);
}

/* The newest of the first `counts[kind]` events of each kind; NULL if none of them is kept. */
static const struct log_entry *newest_event_locked(const struct log_history *history,
                                                   const uint64_t counts[LOG_EVENT_KINDS])
{
    const struct log_entry *newest = NULL;
    for (size_t kind = 0; kind < LOG_EVENT_KINDS; kind++) {
        const struct log_entry *last = &history->events[kind][(counts[kind] - 1) % LOG_EVENTS_MAX];
        if (counts[kind] > first_kept(history->event_counts[kind], LOG_EVENTS_MAX) &&
            (newest == NULL || last->time_ms >= newest->time_ms)) {
            newest = last;
        }
    }
    return newest;
}

void log_list_events(const struct log *log, size_t count_max, struct buf *out)
{
    struct log_history *history = log->history;
    if (history == NULL) {
        return;
    }
    uint64_t counts[LOG_EVENT_KINDS];
    const struct log_entry *entry = NULL;
    size_t flush_count = 0;
    pthread_mutex_lock(&history->lock);
    memcpy(counts, history->event_counts, sizeof(counts));
    for (size_t i = 0; i < count_max && (entry = newest_event_locked(history, counts)) != NULL;
         i++) {
        const struct log_event *event = &entry->event;
        counts[event->kind]--;
        if (event->kind == LOG_EVENT_FLUSH && ++flush_count >= count_max / FLUSH_EVENTS_DIVISOR) {
            counts[LOG_EVENT_FLUSH] = 0;
        }
        buf_append_format(out, "event%zu:%" PRIu64 " %s %s %" PRIu64 " %" PRIu64 " %s\r\n", i,
                          entry->time_ms, log_event_names[event->kind],
                          log_level_names[event->level], event->after_epoch, event->epoch,
                          entry->text);
    }
    pthread_mutex_unlock(&history->lock);
}

struct log_stats log_stats(const struct log *log)
{
    struct log_stats stats = {0};
    if (log->history != NULL) {
        pthread_mutex_lock(&log->history->lock);
        stats = log->history->stats;
        pthread_mutex_unlock(&log->history->lock);
    }
    return stats;
}
