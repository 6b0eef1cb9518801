/*
 * What a node without a view waits for, as fields of INFO. Only this node knows which of its seeds
 * it cannot reach, and its reply to TORC.VIEW cannot say that: other nodes compare that text.
 * torc-ring reads the fields. The control thread writes the report, and any thread reads it.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_JOIN_REPORT_H
#define TORC_NODE_CONTROL_MEMBERSHIP_JOIN_REPORT_H

#include "base/buf.h"

#include <pthread.h>

struct seed_calls;

struct join_report {
    pthread_mutex_t lock;
    struct buf fields; /* lock; empty unless the node is asking its seeds for a first view */
};

void join_report_init(struct join_report *report);
void join_report_deinit(struct join_report *report);
/* Replaces the report with the last answers of these seeds. Without memory it becomes empty. */
void join_report_update(struct join_report *report, const struct seed_calls *calls);
void join_report_clear(struct join_report *report);
void join_report_write_info(struct join_report *report, struct buf *out);

#endif
