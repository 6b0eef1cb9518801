/*
 * Raises the limit on open files. A node needs one file for each client, and each of its threads
 * needs a few for each peer.
 */
#ifndef TORC_NODE_OS_FILE_LIMIT_H
#define TORC_NODE_OS_FILE_LIMIT_H

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

struct file_limit {
    uint32_t asked;   /* the number of clients asked for */
    uint32_t clients; /* the number of clients that the limit allows */
    uint64_t limit;   /* the limit that is in force now */
    uint64_t wanted;  /* what the clients and the links to peers need */
};

/* Raises the limit as far as that is needed and possible. False if not all is possible. It never
 * lowers the limit. */
bool file_limit_raise(uint32_t clients, unsigned threads, struct file_limit *out);
/* False if at most `count` descriptors are free. `newest_fd` was just opened: the kernel hands out
 * the lowest free number. */
bool file_limit_leaves(int newest_fd, unsigned count);
/* Appends a message that explains why the limit is too low, and what to do about it. */
void file_limit_explain(const struct file_limit *limit, struct buf *out);

#endif
