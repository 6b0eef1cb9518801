/*
 * A window on a file that is read from its beginning, maybe several times. What is compressed is
 * expanded on the way. The window grows only for a record that does not fit. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_INPUT_H
#define TORC_CLIENT_IMPORT_INPUT_H

#include "base/buf.h"
#include "base/expander.h"
#include "client/import/job.h"

struct input {
    struct job *job;
    char *name;    /* for messages; owned */
    int fd;        /* owned */
    uint64_t size; /* of the file; what is appended later is read only if this is raised */
    const struct compression *compression; /* NULL = none */
    struct expander expander;              /* pid 0 = it does not run */
    bool listed;                           /* by a manifest, so it may be empty */
    struct buf window;
    uint64_t offset; /* of the window, in the expanded bytes */
};

/* Zeroed = empty. They stay open, so a server may replace or delete its files meanwhile. */
struct inputs {
    struct input *items;
    size_t count;
};

/* Adds a file; for a folder or a manifest, the append-only files that it lists. */
int inputs_add_path(struct inputs *inputs, struct job *job, const char *path) TORC_MUST_USE;
/* Adds an empty file in TMPDIR, which has no name there. Earlier items may move. */
int inputs_add_temporary(struct inputs *inputs, struct job *job, const char *name) TORC_MUST_USE;
void inputs_deinit(struct inputs *inputs);
/* Appends to such a file. The caller raises its size. */
int input_append(int fd, struct job *job, struct bytes bytes) TORC_MUST_USE;

int input_rewind(struct input *input) TORC_MUST_USE;
/* Goes back in a file that is not compressed. */
void input_seek(struct input *input, uint64_t offset);
/* Makes the window at least `size` bytes long. TORC_ENOTFOUND: the file ends before that;
 * TORC_ETOOBIG: no node would take so much. These two leave the message to the caller. */
int input_want(struct input *input, uint64_t size) TORC_MUST_USE;
void input_consume(struct input *input, uint64_t size);
/* How much of the file has been read, before expansion. */
uint64_t input_position(const struct input *input);

#endif
