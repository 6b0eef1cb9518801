/*
 * The writer: the one thread that changes the data files and the manifest. It writes and syncs the
 * queue of the log (core/disk.h), and follows the control thread's orders. No other thread waits
 * for it, except when the node stops.
 *
 * A sync succeeds even if the file has been deleted. So after each sync, and for each order, the
 * writer checks that its files are still in the folder. A lost segment counts as an error.
 *
 * After an error it gives the segment up and breaks the log: a second sync would prove nothing.
 */
#ifndef TORC_NODE_DISK_WRITER_H
#define TORC_NODE_DISK_WRITER_H

#include "node/disk/folder.h"

struct node;

/* What is to be once the log is synced up to `position`, unless its era has ended. */
struct disk_promise {
    uint64_t number; /* grows with each */
    uint64_t position;
    uint32_t era;   /* 0 = it does not depend on the log */
    uint64_t whole; /* for the manifest */
    bool releases;  /* it ends disk.withholds */
};

struct disk_orders {
    uint64_t number; /* grows with each writer_order */
    struct node_id cluster_id;
    uint64_t on_epoch;  /* files of another one are deleted; the log must be closed for that */
    uint32_t keep_from; /* older segments are deleted, once the others have been read back */
    uint32_t damaged_first, damaged_last; /* these are set aside instead */
    struct disk_promise promise;
};

struct disk_report {
    struct manifest manifest;
    bool is_idle;
    int error; /* the last errno; 0 = none yet */
    uint64_t error_count;
    uint64_t loss_count; /* errors that were segments removed or replaced by somebody else */
    uint64_t followed; /* number of the last orders that the writer has carried out or failed at */
    uint64_t synced;   /* position */
    uint32_t synced_era;
    uint64_t promise;       /* the number of the last one that was kept or given up */
    uint64_t file_bytes;    /* in the folder */
    uint64_t written_bytes; /* since the start, as the next two */
    uint64_t sync_count, sync_us;
    uint64_t busy_since_ms; /* in its present step; monotonic clock; 0 = idle */
};

/* Creates node->disk. TORC_ENOMEM. */
int disk_create(struct node *node) TORC_MUST_USE;
/* Once the node knows its id: see folder_examine. */
int disk_open(struct node *node) TORC_MUST_USE;
void disk_destroy(struct node *node);

/* The others are for the control thread. This one starts the writer if need be, and has it sync. */
void writer_order(struct node *node, struct disk_orders *orders);
struct disk_report writer_report(struct node *node);
/* Waits until it has written the queue and followed the orders, or has failed; then ends it. */
void writer_stop(struct node *node);

#endif
