/*
 * A replica of one server, which only writes down what it gets: the snapshot into one file, and the
 * stream of commands into another. It has a thread of its own. A source drops a replica that is
 * slow, and this one is never held up by the cluster. After a broken connection it resumes.
 *
 * It announces no port, so no Sentinel can elect it.
 */
#ifndef TORC_CLIENT_IMPORT_SYNC_H
#define TORC_CLIENT_IMPORT_SYNC_H

#include "client/import/link.h"

#define SYNC_ID_SIZE 40

struct sync;

/* All is borrowed until sync_destroy. */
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
    uint64_t stream_offset;    /* of the stream's first byte, as the source counts */
    char id[SYNC_ID_SIZE + 1]; /* of the source's history */
    bool resuming;             /* the connection is broken */
};

/* Starts the thread, which inherits the caller's signal mask. */
int sync_create(struct sync **out, struct job *job,
                const struct sync_options *options) TORC_MUST_USE;
void sync_destroy(struct sync *sync); /* NULL is allowed */

/* Fails the job if the sync has failed. TORC_EUNSUPPORTED: the source forbids PSYNC. */
int sync_look(struct sync *sync, struct job *job, struct sync_state *out) TORC_MUST_USE;

#endif
