/*
 * In every run, follows what the queue of each node's log holds. Refills and checkpoints must wait
 * for the disk, so they may never overflow the queue. The writes of clients need not wait. When
 * they take much of the queue, the clients *outrun* the disk.
 */
#ifndef TORC_TESTS_SIM_REAL_LOG_QUEUES_H
#define TORC_TESTS_SIM_REAL_LOG_QUEUES_H

#include "replication/disk/disk_log.h"

/* The running node is about to offer this to its log. */
void log_queues_note_op(const struct disk_log *log, const struct op *op, enum disk_cause cause);
void log_queues_note_effects(const struct disk_log *log, size_t size);

#endif
