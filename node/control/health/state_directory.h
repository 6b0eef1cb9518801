/*
 * Finds out whether the state directory is full, read-only or slow. A quiet node may write nothing
 * there for months, and would learn it only when a failover needs its vote. So it writes a small
 * file now and then, in the same way as its state file. The result is only shown: no node is
 * excluded for it. Control thread, unless marked otherwise.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_STATE_DIRECTORY_H
#define TORC_NODE_CONTROL_HEALTH_STATE_DIRECTORY_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

#define STATE_DIRECTORY_PROBES 3 /* in a row must be slow: one slow write means little */

struct control_thread;
struct file_writer;

struct state_directory {
    struct control_thread *thread;
    struct file_writer *probe;                /* owned */
    uint64_t probe_at_ms;                     /* monotonic clock; 0 = not set yet */
    uint64_t took_ms[STATE_DIRECTORY_PROBES]; /* the last probes that have succeeded */
    uint64_t probe_count;

    /* any thread */
    _Atomic int error;              /* see file_writer_error; 0 = all is well */
    _Atomic uint64_t write_ms;      /* the quickest of `took_ms` */
    _Atomic uint64_t view_delay_ms; /* see quorum_view_delay_ms */
};

/* TORC_ENOMEM. Call state_directory_deinit in any case. */
int state_directory_init(struct state_directory *directory,
                         struct control_thread *thread) TORC_MUST_USE;
void state_directory_deinit(struct state_directory *directory);
/* Once a second. */
void state_directory_tick(struct state_directory *directory, uint64_t now_ms);
/* Any thread. Appends lines of INFO. */
void state_directory_write_info(const struct state_directory *directory, struct buf *out);

#endif
