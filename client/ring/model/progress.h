/*
 * Tracks a running ring change: how much has moved, at what rate, and how much time is left. Pure;
 * one owner.
 *
 *      progress_begin    what there is to move, by the view and what is in the slots
 *      progress_step     again and again: a view, and what the nodes have sent by then
 */
#ifndef TORC_CLIENT_RING_PROGRESS_H
#define TORC_CLIENT_RING_PROGRESS_H

#include "client/ring/shared/measure.h"
#include "ring/diagnosis/summary.h"

#define PROGRESS_SAMPLES 16 /* the rate is averaged over this many steps */

struct progress_sample {
    uint64_t now_ms;
    uint64_t sent_bytes;
    uint32_t slots_moved;
};

struct progress {
    /* Of the last step. */
    uint64_t epoch;
    bool changing;
    bool turned_back;
    struct change_progress slots;
    bool bytes_known;   /* the nodes say what is in their slots, and what they have sent */
    double bytes_total; /* copies of what is in the slots that the change moves */
    double bytes_done;
    double bytes_per_second;    /* 0 = not known yet */
    double fraction;            /* done, 0..1 */
    double seconds_left;        /* below 0 = not known yet */
    bool is_stalled;            /* a node lacks the memory for its new slots */
    bool waits;                 /* for `waits_for`, without which some slots cannot move */
    struct view_node waits_for; /* a copy */
    uint64_t moved_at_ms;       /* when something was sent or moved last */
    uint64_t pause_us_p99;      /* the maximum over the nodes; INFO_UNKNOWN = not reported */
    uint64_t pause_us_max;

    struct slot_measure slots_at_first[SLOT_COUNT];
    double sent_at_first; /* offset between the nodes' counters and the bytes done */
    struct progress_sample samples[PROGRESS_SAMPLES]; /* a ring buffer */
    size_t sample_count;                              /* ever */
};

/* One sample of the cluster. `summary` belongs to `view`, and has the nodes' INFO. */
struct progress_look {
    const struct view *view;
    const struct summary *summary;
    uint64_t now_ms; /* of a clock that does not go back */
};

void progress_begin(struct progress *progress, const struct measure *measure);
/* Once the change is over, only the figures from the nodes' INFO are updated. */
void progress_step(struct progress *progress, const struct progress_look *look);

#endif
