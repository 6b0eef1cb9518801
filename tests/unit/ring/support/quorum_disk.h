/* A disk for a quorum in a test. */
#ifndef TORC_TESTS_UNIT_RING_SUPPORT_QUORUM_DISK_H
#define TORC_TESTS_UNIT_RING_SUPPORT_QUORUM_DISK_H

#include "ring/quorum/quorum.h"

/* Does the writes that are due. They take no time, and keep nothing. */
static inline void write_at_once(struct quorum *quorum, uint64_t now_ms)
{
    while (quorum_must_write(quorum)) {
        struct buf votes = {0};
        quorum_begin_write(quorum, &votes, now_ms);
        quorum_end_write(quorum, true, now_ms);
        buf_deinit(&votes);
    }
}

#endif
