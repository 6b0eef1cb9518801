/*
 * A replica of one server that only records what it receives: the snapshot in one file, and the
 * replication stream in another. It has its own thread, so a slow cluster cannot make the source
 * drop it. After a broken connection it resumes with PSYNC.
 *
 * It announces no port, so Sentinel cannot promote it.
 */
#ifndef TORC_CLIENT_IMPORT_SYNC_H
#define TORC_CLIENT_IMPORT_SYNC_H

#include "client/import/link.h"

#define SYNC_ID_SIZE 40

struct sync;

/* Everything is borrowed until sync_destroy. */
struct sync_options {
    const struct endpoint *endpoint;
    const struct credentials *credentials;
    int snapshot_fd;
    int stream_fd; /* -1: only the snapshot is wanted */
};

struct sync_state {
    uint64_t snapshot_size; /* in its file so far */
    bool snapshot_whole;
    uint64_t stream_size;
    uint64_t stream_offset;    /* the source's replication offset at the stream's start */
    char id[SYNC_ID_SIZE + 1]; /* the source's replication ID */
    bool resuming;             /* the connection is broken */
};

/* Starts the thread, which inherits the caller's signal mask. */
int sync_create(struct sync **out, struct job *job,
                const struct sync_options *options) TORC_MUST_USE;
void sync_destroy(struct sync *sync); /* NULL is allowed */

/* Copies the current state, and fails the job if the sync has failed. TORC_EUNSUPPORTED: the source
 * forbids PSYNC. */
int sync_poll(struct sync *sync, struct job *job, struct sync_state *out) TORC_MUST_USE;

#endif
