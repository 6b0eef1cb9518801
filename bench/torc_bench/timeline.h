/*
 * For each second of a run with --timeout: how many operations that were due in it were sent, and
 * how many of those succeeded in time. One owner; all zero is empty.
 */
#ifndef TORC_BENCH_TIMELINE_H
#define TORC_BENCH_TIMELINE_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stddef.h>
#include <stdint.h>

struct tally {
    uint64_t sent;
    uint64_t in_time;
};

struct timeline {
    struct buf tallies; /* one struct tally a second */
};

void timeline_deinit(struct timeline *timeline);
/* Both: 0 or TORC_ENOMEM. */
int timeline_add(struct timeline *timeline, size_t second, struct tally tally) TORC_MUST_USE;
int timeline_merge(struct timeline *into, const struct timeline *from) TORC_MUST_USE;

size_t timeline_seconds(const struct timeline *timeline);
struct tally timeline_at(const struct timeline *timeline, size_t second);
struct tally timeline_total(const struct timeline *timeline);

#endif
