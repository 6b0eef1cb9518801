/*
 * Reads compressed files through the usual programs: gzip, zstd, xz, bzip2 and lz4. For the tools.
 * One thread for each expander.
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
    const char *package; /* of Debian */
};

/* By a file's first bytes, because names lie. Static; NULL: it is not compressed. */
const struct compression *compression_of(struct bytes beginning);

struct expander {
    pid_t pid;
    int output; /* a pipe with the expanded bytes */
};

/* The program reads `input`, which stays the caller's. 0, or TORC_EIO with errno. */
int expander_start(struct expander *out, const struct compression *compression,
                   int input) TORC_MUST_USE;
/* Closes the pipe, and waits for the program. True if that has expanded all of its input. */
bool expander_stop(struct expander *expander);

#endif
