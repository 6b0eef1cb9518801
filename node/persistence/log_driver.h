/*
 * Keeps this node's files in step with its keys: opens and closes the log as the mode asks, tries
 * again after a failure, updates the manifest, and has new generations written. A *generation* is a
 * checkpoint and the log after it. Control thread.
 *
 *                the mode         the view is         the checkpoint
 *                wants a log      installed           is queued
 *      CLOSED ─────────► OPENED ─────────► FILLING ─────────► SYNCING ──────┐
 *        ▲                                                                  ▼  the checkpoint
 *        │ persist off                                                   CURRENT   is synced
 *        │                                                                  ▲
 *      FAILED ─────────────────► REPAIRING ─────────────────► CONFIRMING ───┘
 *                after a pause              the checkpoint is queued
 *
 * An error of the writer, or a queue that is too long, leads to FAILED from every state. When the
 * mode wants no log any more, as between two snapshots, each row returns to its first state.
 */
#ifndef TORC_NODE_PERSISTENCE_LOG_DRIVER_H
#define TORC_NODE_PERSISTENCE_LOG_DRIVER_H

#include "node/persistence/files/writer.h"
#include "replication/disk/disk_room.h"
#include "ring/view/view.h"

struct persistence_driver;

enum log_state {
    LOG_CLOSED,     /* nothing is logged: persistence is off, or no snapshot is under way */
    LOG_OPENED,     /* the log is open, but the slots may not have heard of the mode yet */
    LOG_FILLING,    /* the workers write the first checkpoint */
    LOG_SYNCING,    /* the log has a full copy of every slot, and every effect since */
    LOG_CURRENT,    /* and those copies are on the disk */
    LOG_FAILED,     /* the log is closed, and the files fall behind */
    LOG_REPAIRING,  /* as LOG_FILLING, but the disk still counts as failing */
    LOG_CONFIRMING, /* as LOG_SYNCING, but the disk still counts as failing */
};

struct generations {
    uint64_t count;          /* that were begun since the node started */
    uint64_t base_bytes;     /* of the last generation without its effects; 0 = not known */
    uint64_t base_memory;    /* of the keys, when base_bytes was measured */
    uint64_t effects_before; /* disk_effect_bytes when the last generation began */
    uint64_t keys_before, files_before; /* as in struct disk_room, at that time */
    bool has_asked_for_cut;             /* which lets the older generation go */
    bool replaces_damaged; /* this node has asked for a rewrite, and still uses damaged files */
    uint64_t rewrite;      /* the count of the last BGREWRITEAOF that this node has begun */
    uint64_t rewritten;    /* the count of the last BGREWRITEAOF that this node has finished */
};

struct log_driver {
    enum log_state state;
    uint32_t opening;   /* of the log: see disk_log.h */
    uint64_t filled_at; /* the log's position when its first checkpoint was queued */
    struct writer_orders orders;
    struct writer_report report; /* as of the last event */
    uint64_t sync_at_ms;         /* monotonic clock, as all times here */
    struct generations generations;

    /* failures */
    int error;           /* the errno that was last logged; 0 = the disk is too slow */
    bool has_lost_files; /* segments were removed, and no cut has been claimed since */
    bool owes_snapshot;  /* one was begun since the last failure, and no cut has been claimed */
    bool keeps_room;     /* LOG_FAILED: see log_driver_keep_room */
    uint64_t failure_count;
    uint64_t errors_seen, losses_seen; /* of the counts in `report` */
    uint64_t retry_ms, retry_at_ms;
};

static inline bool log_driver_is_open(const struct log_driver *log)
{
    return log->state != LOG_CLOSED && log->state != LOG_FAILED;
}
/* True if the first checkpoint is queued, but not yet on the disk. */
static inline bool log_driver_syncs_checkpoint(const struct log_driver *log)
{
    return log->state == LOG_SYNCING || log->state == LOG_CONFIRMING;
}
static inline bool log_driver_is_failing(const struct log_driver *log)
{
    return log->state == LOG_FAILED || log->state == LOG_REPAIRING || log->state == LOG_CONFIRMING;
}

/* The node is about to install `view`; driver->view is still the previous view. */
void log_driver_follow_mode(struct persistence_driver *driver, const struct view *view);
void log_driver_step(struct persistence_driver *driver, uint64_t now_ms);
/* Passes the orders to the writer, which also syncs. Its report wakes the control thread. */
void log_driver_order(struct persistence_driver *driver);
/* A claim of this node has been synced, so the disk works. */
void log_driver_note_claim(struct log_driver *log);
/* The leader is taking a snapshot. */
void log_driver_note_snapshot(struct log_driver *log);
/* True if the files have all that the mode promises of this node, apart from syncs under way. */
bool log_driver_is_established(const struct persistence_driver *driver);
/* True if the files no longer keep the node from reporting that it has applied its view. That view
 * needs the log synced up to `position`. */
bool log_driver_is_ready(const struct persistence_driver *driver, uint64_t position);
/* True while the workers write a checkpoint. */
bool log_driver_writes_checkpoint(const struct persistence_driver *driver);
/* True from the beginning of a checkpoint until the files before it are deleted. */
bool log_driver_rewrites(const struct persistence_driver *driver);
/* True while the manifest lists segments in which the recovery has found damage. */
bool log_driver_uses_damaged_files(const struct log_driver *log);
struct disk_room log_driver_room(const struct persistence_driver *driver);
/* The bytes that the checkpoint under way has yet to write; an estimate. */
uint64_t log_driver_unwritten(const struct persistence_driver *driver);
/* Closes the log as if the disk were full, until a new generation would end the shortage. */
void log_driver_keep_room(struct persistence_driver *driver, uint64_t now_ms);
/* See persistence_finish. */
bool log_driver_finish(struct persistence_driver *driver);

#endif
