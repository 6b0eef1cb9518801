/*
 * Reads an input file through a sliding window, from its beginning and possibly several times.
 * Compressed files are decompressed on the way. The window grows only for a record that does not
 * fit. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_INPUT_H
#define TORC_CLIENT_IMPORT_INPUT_H

#include "base/buf.h"
#include "base/expander.h"
#include "client/import/job.h"

#include <time.h>

struct input {
    struct job *job;
    char *name;               /* for messages; owned */
    int fd;                   /* owned */
    uint64_t size;            /* of the file; raise it to read bytes that were appended later */
    struct timespec modified; /* when the file was opened */
    const struct compression *compression; /* NULL = none */
    uint8_t envelope_size;                 /* bytes before the compressed data */
    struct expander expander;              /* the decompressor; pid 0 = not running */
    bool listed;                           /* a manifest lists the file, so it may be empty */
    struct buf window;
    uint64_t offset; /* of the window, in the decompressed bytes */
};

/* Zeroed = empty. The files stay open, so a server may replace or delete them during the import. */
struct inputs {
    struct input *items;
    size_t count;
};

/* Adds a file; for a folder or a manifest, the append-only files that it lists. */
int inputs_add_path(struct inputs *inputs, struct job *job, const char *path) TORC_MUST_USE;
/* Adds an empty, unlinked file in TMPDIR. Pointers to earlier items become invalid. */
int inputs_add_temporary(struct inputs *inputs, struct job *job, const char *name) TORC_MUST_USE;
void inputs_deinit(struct inputs *inputs);
/* Appends to a temporary file. The caller raises the input's `size`. */
int input_append(int fd, struct job *job, struct bytes bytes) TORC_MUST_USE;

/* Fails if the file has been overwritten or cut since it was opened. It may have grown. */
int input_check_unchanged(const struct input *input) TORC_MUST_USE;
int input_rewind(struct input *input) TORC_MUST_USE;
/* Only for a file that is not compressed. */
void input_seek(struct input *input, uint64_t offset);
/* Makes the window at least `size` bytes long. TORC_ENOTFOUND: the file ends earlier. TORC_ETOOBIG:
 * `size` exceeds what a node accepts. For these two errors the caller sets the job's failure. */
int input_want(struct input *input, uint64_t size) TORC_MUST_USE;
void input_consume(struct input *input, uint64_t size);
/* How many bytes of the file have been read, before decompression. */
uint64_t input_position(const struct input *input);

#endif
