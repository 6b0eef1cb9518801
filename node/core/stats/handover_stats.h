/*
 * Measures for how long no node served a slot while the slot moved. Shown by INFO. Any thread.
 */
#ifndef TORC_NODE_CORE_STATS_HANDOVER_STATS_H
#define TORC_NODE_CORE_STATS_HANDOVER_STATS_H

#include "base/histogram.h"
#include "base/limits.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct handover_stats {
    /* When the present view was installed, or when the old primaries were told to stop if that was
     * later. Monotonic clock. */
    _Atomic uint64_t stopped_us;
    _Atomic uint32_t slots_waiting;    /* led by this node, and still to move to another node */
    uint64_t movable[SLOT_COUNT / 64]; /* control thread: copy.movable of each slot */

    pthread_mutex_t lock;
    struct histogram pauses; /* microseconds; lock */
};

struct handover_summary {
    uint64_t pauses, pause_us_p99, pause_us_max;
};

void handover_stats_init(struct handover_stats *moves);
void handover_stats_deinit(struct handover_stats *moves);
/* Records the pause of a slot that this node has just begun to serve as the primary. */
void handover_stats_note_taken(struct handover_stats *moves, uint64_t now_us);
struct handover_summary handover_stats_summarize(struct handover_stats *moves);

#endif
