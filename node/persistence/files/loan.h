/* Writes a batch whose bytes a helper has lent to the log (core/disk.h), so that a large value is
 * never copied as a whole. The writer's thread. */
#ifndef TORC_NODE_PERSISTENCE_FILES_LOAN_H
#define TORC_NODE_PERSISTENCE_FILES_LOAN_H

#include "node/core/disk.h"

/* The end of the open segment. */
struct loan_target {
    int fd;
    uint64_t offset;
    uint64_t seed; /* of the segment's checksums */
};

/* 0; TORC_EIO with errno; or TORC_ECLOSED: the log has broken, and the file is as it was before. */
int loan_write(struct disk *disk, const struct disk_batch *batch,
               struct loan_target target) TORC_MUST_USE;

#endif
