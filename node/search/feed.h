/*
 * The feed brings an index up to date, in short steps. For each marked key (marks.h) it copies the
 * fields under the slot's lock, analyzes the changed ones without the lock, and replaces the key's
 * entry. A marked slot is *rebuilt*: its entries are removed, and its keys are scanned. A key that
 * an unfinished transaction has written is left for later. A step never waits.
 */
#ifndef TORC_NODE_SEARCH_FEED_H
#define TORC_NODE_SEARCH_FEED_H

#include "node/search/marks.h"

struct worker;

/* What is to be indexed. */
struct feed_goal {
    struct marks_goal marks;
    uint64_t now_ms;    /* also the keys whose hash fields have expired by this time */
    bool is_background; /* no query waits: also the rest of a compaction that has begun */
};

/* What is left of the goal after a step. Of several reasons, the last in this list is given. */
enum feed_state {
    FEED_DONE,
    FEED_BLOCKED, /* a slot is locked, or an allocation has failed: try again later */
    FEED_NO_ROOM, /* a rebuild waits until the node is no longer full */
    FEED_REFUSED, /* a rebuild has met a key for which no room can be made: see index_room.h */
    FEED_MORE,    /* the step's time is over */
    FEED_HEAVY,   /* a key takes too long for a worker */
};

struct feed_result {
    enum feed_state state;
    uint16_t held_slot; /* the first slot in which a transaction was in the way; or SLOT_COUNT */
};

/* The time by the monotonic clock until which a step that begins now should run. */
uint64_t feed_step_end_us(const struct worker *thread);
/* Takes a step. The caller holds index->lock and no slot's lock, and the index has no readers. */
struct feed_result feed_step(struct worker *thread, struct search_index *index,
                             const struct feed_goal *goal, uint64_t end_us);
/* True if nothing of the goal is left. The caller holds index->lock. */
bool feed_has_reached(struct search_index *index, const struct feed_goal *goal);

/* Counts the keys of the slots that this node leads, so that the nodes' sum has each key once. The
 * caller holds index->lock. */
void feed_count_primary(struct search_index *index, const struct slot_set *primary_slots);

#endif
