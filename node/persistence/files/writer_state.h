/* What writer.c, which runs the thread, shares with writer_segments.c, which keeps its files. */
#ifndef TORC_NODE_PERSISTENCE_FILES_WRITER_STATE_H
#define TORC_NODE_PERSISTENCE_FILES_WRITER_STATE_H

#include "node/persistence/files/read_back.h"
#include "node/persistence/files/segment_room.h"
#include "node/persistence/files/writer.h"

#include <pthread.h>

struct disk_batch;

/* The segment that is being written. Sizes are in bytes. */
struct open_segment {
    int fd; /* -1 = none */
    uint32_t number;
    uint64_t seed;
    uint64_t size, synced;
    uint64_t stated;   /* the synced size that the file's last sync point states */
    uint64_t uncached; /* the synced size when the page cache was last dropped */
    uint64_t stated_ms;
    unsigned sync_point_count;
};

struct writer {
    /* control thread */
    pthread_t thread;
    bool is_started;

    /* disk.mutex */
    struct writer_orders orders;
    bool wants_stop;
    bool wants_measure;
    struct writer_report report;
    pthread_cond_t reported;

    /* the writer's thread */
    struct node *node;
    pthread_t self;
    enum writer_state state;
    struct writer_orders following; /* the orders of the present step */
    bool measures;                  /* the present step syncs in any case */
    struct writer_report draft;     /* becomes `report` at the end of the step */
    struct open_segment open;
    struct segment_room room;
    uint64_t given_up_at; /* the synced end of the last segment that an error has closed; a place */
    struct buf closed;    /* of struct closed_segment, the oldest first */
    bool has_written_manifest;
    struct read_back read_back;
    uint32_t oldest;  /* the oldest segment that may still be in the folder */
    uint32_t unsound; /* the newest segment that is lost, or could not be read back; 0 = none */
    uint32_t stray;   /* a segment that was given up, and could not be removed yet; 0 = none */
};

/* ---- writer_segments.c; the writer's thread. An int is 0, or TORC_EIO with errno. ---- */

/* Asserts that the change of state is allowed. */
void writer_enter(struct writer *writer, enum writer_state next);
const char *writer_folder(const struct writer *writer);
int writer_change_manifest(struct writer *writer, struct manifest next);
bool writer_knows_damage(const struct writer *writer, uint32_t segment);
/* From now on the checks expect the segment, with this size. */
void writer_watch_closed(struct writer *writer, uint32_t segment, uint64_t size);
/* Begins the segment of the batch if need be. TORC_ECLOSED: the log has broken meanwhile. */
int writer_write_batch(struct writer *writer, struct disk_batch *batch);
/* The sync point is written after the sync, and becomes durable with the next sync. */
int writer_sync_segment(struct writer *writer, bool must_state);
/* Ends the trial after a failure: the next error leaves the segment in the folder. */
void writer_rely_on_segment(struct writer *writer);
/* Syncs the open segment, if there is one, and closes it. */
int writer_close_segment(struct writer *writer);
/* Closes the open segment without a sync. */
void writer_drop_segment(struct writer *writer);
/* Frees the room that nothing relies on: the unsynced end of the open segment, or all of it. */
void writer_give_segment_up(struct writer *writer);
/* TORC_ENOTFOUND: the file was removed or replaced, and that is logged. */
int writer_check_open_segment(struct writer *writer);
/* Each lost segment is reported once, and is not watched after that. */
int writer_check_closed_segments(struct writer *writer);
/* Checks all segments, and the manifest. */
int writer_check_files(struct writer *writer);

#endif
