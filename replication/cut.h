/*
 * Cuts: one moment of a cluster that has no common clock (Lamport 1978; Chandy and Lamport 1985).
 * Each node has a counter. Whatever it sends to another node carries it, and the receiver raises
 * its own before it acts. So nothing that was done at a count below k depends on what was done at k
 * or later: "all below k" is a state that the cluster could have been in. Pure; any thread.
 */
#ifndef TORC_REPLICATION_CUT_H
#define TORC_REPLICATION_CUT_H

#include "base/attributes.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define CUT_MAX ((UINT64_C(1) << 56) - 1) /* what a frame has room for */

/* Zeroed = a node that has just started. */
struct cuts {
    _Atomic uint64_t counter;
    _Atomic uint64_t planned; /* the latest cut that no transaction may straddle; 0 = none */
};

static inline uint64_t cuts_now(const struct cuts *cuts)
{
    return atomic_load(&cuts->counter);
}

/* Raises the counter to `count`, unless it is there already. */
void cuts_advance(struct cuts *cuts, uint64_t count);
/* Like cuts_advance, for a count received from another node. */
void cuts_hear(struct cuts *cuts, uint64_t count);

/* Announces a cut. False: it is too late, because the counter has reached it. */
bool cuts_plan(struct cuts *cuts, uint64_t cut) TORC_MUST_USE;
/* True if the planned cut lies between an earlier count and now. A transaction that began at that
 * count must not commit: some of its slots would have it before the cut, and others after it. */
bool cuts_lie_between(const struct cuts *cuts, uint64_t earlier) TORC_MUST_USE;

#endif
