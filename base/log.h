/*
 * Lines for an operator: "2026-01-31T12:00:00.123Z level name address: text", or the same as JSON.
 * Each is one write(2), so lines of several threads never mix. Any thread. The struct is filled
 * before threads start and read-only after that, except for `level`.
 *
 *      log_write ─────────────────────────► the last lines ──► fd, as far as it takes them now
 *      log_rare ──► not written lately? ────►     ▲   └──────► log_list_lines
 *      log_event ─────────────────────────────────┘
 *          └──────► the last events of each kind ────────────► log_list_events
 *
 * Nobody waits for the reader of a non-blocking `fd`. Lines that it does not take wait among the
 * last lines, until newer ones replace them. So the newest lines are the last to be lost.
 */
#ifndef TORC_BASE_LOG_H
#define TORC_BASE_LOG_H

#include "base/attributes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct log_history;

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARNING, LOG_ERROR, LOG_LEVEL_COUNT };
enum log_format { LOG_TEXT, LOG_JSON };

struct log {
    int fd;              /* borrowed; -1 discards everything */
    _Atomic int level;   /* enum log_level: the least that is written */
    const char *name;    /* of the program; borrowed */
    const char *address; /* of the node that speaks; borrowed; NULL = none */
    enum log_format format;
    struct log_history *history; /* borrowed; NULL = lines are neither kept nor limited */
};

/* The other fields begin as zero. */
void log_init(struct log *log, int fd, enum log_level level, const char *name);

/* NULL without memory. Its pages become resident only as lines fill them. */
struct log_history *log_history_create(void);
void log_history_destroy(struct log_history *history);

/* ---- writing ---- */

/* Bug reports have these lines, so they must not quote a key, a value or a password. */
void log_write(const struct log *log, enum log_level level, const char *format, ...)
    TORC_PRINTF(3, 4);

#define log_debug(log, ...) log_write((log), LOG_DEBUG, __VA_ARGS__)
#define log_info(log, ...) log_write((log), LOG_INFO, __VA_ARGS__)
#define log_warning(log, ...) log_write((log), LOG_WARNING, __VA_ARGS__)
#define log_error(log, ...) log_write((log), LOG_ERROR, __VA_ARGS__)

/* For a line that a client or a stranger can cause again and again. In each period, one `format`
 * gives only so many lines, and none twice. Lines that differ only in a port count as the same. */
#define LOG_RARE_PERIOD_MS 600000
#define LOG_RARE_LINES_MAX 16
void log_rare(const struct log *log, enum log_level level, const char *format, ...)
    TORC_PRINTF(3, 4);

/* Writes "source: text" for a user's own text. log_list_lines leaves that text out. */
void log_quote(const struct log *log, enum log_level level, const char *source, const char *text,
               size_t size);

enum log_event_kind {
    LOG_EVENT_NONE,
    LOG_EVENT_NODE,    /* a node starts, joins, goes down, is set aside or returns */
    LOG_EVENT_LEASE,   /* this node loses its lease, or gets it back */
    LOG_EVENT_RING,    /* slots move, or the feature level rises */
    LOG_EVENT_SETTING, /* a user changes something */
    LOG_EVENT_DATA,    /* keys are lost, or the disk fails */
    LOG_EVENT_MEMORY,  /* this node refuses commands */
    LOG_EVENT_BACKUP,
    LOG_EVENT_FLUSH, /* a user empties a database, or deletes keys by a pattern */
    LOG_EVENT_KINDS
};

struct log_event {
    enum log_event_kind kind;
    enum log_level level;
    /* If all nodes learn of it by a view: the epoch that this node had before, and the new one. The
     * line then begins with "view N: ". Both 0 = only this node knows of it. */
    uint64_t after_epoch, epoch;
};

/* Writes a line, and keeps it as an event, whatever the log's level is. */
void log_event(const struct log *log, struct log_event event, const char *format, ...)
    TORC_PRINTF(3, 4);
/* The same for what only this node knows. */
#define log_own_event(log, kind, level, ...)                                                       \
    log_event((log), (struct log_event){(kind), (level), 0, 0}, __VA_ARGS__)
/* The same at the level info, for what a client can do again and again. Each event is kept, but the
 * lines are limited like those of log_rare. */
void log_rare_event(const struct log *log, enum log_event_kind kind, const char *format, ...)
    TORC_PRINTF(3, 4);

/* Writes an error line. Async-signal-safe. */
void log_from_handler(const struct log *log, const char *text);

/* Writes the lines that wait, and gives their reader up to `wait_ms` to take them. Call it
 * regularly, and before the process ends. False: lines may still wait. Async-signal-safe. */
#define LOG_LAST_WAIT_MS 1000
bool log_flush(const struct log *log, unsigned wait_ms);

/* ---- reading ---- */

#define LOG_LINES_MAX 256
#define LOG_EVENTS_MAX 128 /* of each kind, so that a frequent kind does not replace the others */

/* Appends the last lines in the text format, the oldest first, each as "line<N>:...\r\n". */
void log_list_lines(const struct log *log, struct buf *out);
/* Appends up to `count_max` events, the newest first, each as
 * "event<N>:TIME-MS KIND LEVEL AFTER-EPOCH EPOCH TEXT\r\n". */
void log_list_events(const struct log *log, size_t count_max, struct buf *out);

struct log_stats {
    uint64_t dropped;                        /* lines that the reader did not take in time */
    uint64_t suppressed;                     /* by log_rare */
    uint64_t last_event_ms[LOG_EVENT_KINDS]; /* wall clock; 0 = there was none */
};
struct log_stats log_stats(const struct log *log);

#endif
