/* Builds a .tar.gz in memory, of files that only their owner may read. Pure. */
#ifndef TORC_CLIENT_RING_ARCHIVE_H
#define TORC_CLIENT_RING_ARCHIVE_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdint.h>

#define ARCHIVE_NAME_SIZE 100 /* with its zero; the limit of a tar header */

/* Appends a file to `tar`. Out of memory shows in tar->failed, also that of `content`. */
void archive_add(struct buf *tar, const char *name, const struct buf *content, uint64_t time_s);
/* Ends `tar`, and appends it to `out` in the format of gzip. 0 or TORC_ENOMEM. */
int archive_finish(struct buf *tar, struct buf *out) TORC_MUST_USE;

#endif
