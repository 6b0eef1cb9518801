/*
 * Lets the tools read compressed files, by running gzip, zstd, xz, bzip2 or lz4 as a child process.
 * Only one thread may use an expander.
 */
#ifndef TORC_BASE_EXPANDER_H
#define TORC_BASE_EXPANDER_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <sys/types.h>

#define COMPRESSION_MAGIC_SIZE_MAX 5

struct compression {
    const char *magic;
    const char *program; /* `program -dc` expands its input */
    const char *package; /* the Debian package that has the program */
};

/* Recognizes a compression by a file's first bytes, since its name may be wrong. Static storage;
 * NULL if the file is not compressed. */
const struct compression *compression_of(struct bytes beginning);

struct expander {
    pid_t pid;
    int output; /* a pipe with the expanded bytes */
};

/* Starts the program on the descriptor `input`, which the caller still owns. 0, or TORC_EIO with
 * errno. */
int expander_start(struct expander *out, const struct compression *compression,
                   int input) TORC_MUST_USE;
/* Closes the pipe, and waits for the program. True if the program expanded all of its input. */
bool expander_stop(struct expander *expander);

#endif
