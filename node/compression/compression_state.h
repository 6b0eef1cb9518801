/* What the files of node/compression/ share. Start at compression.h. */
#ifndef TORC_NODE_COMPRESSION_COMPRESSION_STATE_H
#define TORC_NODE_COMPRESSION_COMPRESSION_STATE_H

#include "node/compression/compression.h"
#include "node/core/key_walk.h"
#include "node/core/worker.h"
#include "node/store/compression/kinds.h"

/* Watermarks of the fill: see compression.h. */
enum fill {
    FILL_ROOMY = 50,
    FILL_SAMPLES = 60,
    FILL_COPIED = 80,
    FILL_PRIMARY = 90,
    FILL_HURRIED = 97,
    FILL_FULL = 100,
};

enum walk_goal {
    WALK_COPIED, /* compresses the slots that the node does not lead */
    WALK_PRIMARY,
    WALK_EXPAND, /* expands the values that must not stay as they are */
    WALKS
};

enum walk_need {
    NEED_NONE,
    NEED_TIDY,   /* a round may find some values */
    NEED_URGENT, /* a round will find many, so eviction waits for it */
};

struct walk {
    /* any thread */
    _Atomic int next, present;    /* enum walk_need: of the next round, and of this one */
    _Atomic int64_t missed_bytes; /* written while there was room, since the round began */
    _Atomic int64_t yield;        /* bytes that a step has freed lately, on average */

    /* the thread that has set is_walking */
    struct key_walk place;
    bool takes_hot;
    int64_t hot_bytes;     /* that this round has spared */
    int64_t freed_bytes;   /* by this round */
    int64_t skipped_bytes; /* of slots that were busy */
};

/* See estimate.h. Worker 0. */
struct estimate {
    bool is_sampling, is_training;
    uint64_t due_ms, evicted;
    struct key_walk place;
    uint64_t steps;
    /* Of the keys that were visited: their memory, the values that could be compressed, and what
     * would stay as it is. */
    uint64_t all_bytes, value_bytes, fixed_bytes;
    struct samples samples;
};

struct compression {
    struct spinlock lock; /* may be taken under a slot's lock; nothing is taken under it */
    struct kinds kinds;   /* `lock` */

    /* any thread */
    _Atomic uint64_t version;        /* of `kinds` */
    _Atomic uint64_t looked_version; /* in which no kind had enough samples */
    _Atomic bool is_training;        /* a helper's task is under way */
    _Atomic bool is_walking;         /* one thread walks at a time */
    _Atomic bool is_loading;         /* see compression_begin_load */
    _Atomic bool is_forced;          /* see compression_force */
    _Atomic int64_t
        expand_bytes; /* that hot values may still take, in a node that is nearly full */
    _Atomic uint64_t estimate_percent;
    struct walk walks[WALKS];

    /* worker 0 */
    uint64_t expand_renewed_ms;
    uint64_t rules;      /* a digest of what decides which keys may be evicted, and who leads */
    int64_t least_plain; /* the least memory outside of compressed values, since the last round */
    uint64_t forgotten_version; /* of `kinds`, which had no dictionary and no sample then */
    struct estimate estimate;
};

/* 0 without a limit; more than FILL_FULL beyond the limit. Any thread. */
int compression_fill(const struct node *node);
/* Has a helper train a dictionary, if a kind has enough samples. Workers only. */
void compression_train_soon(struct worker *worker);

static inline int64_t compression_limit(const struct node *node)
{
    return (int64_t)ledger_watermark(node, WATERMARK_LIMIT);
}

/* Slot lock held. */
static inline enum walk_goal walk_of_slot(const struct slot *slot)
{
    return slot->copy.role == COPY_PRIMARY ? WALK_PRIMARY : WALK_COPIED;
}

/* The fill from which the slots of WALK_PRIMARY or WALK_COPIED are compressed. */
static inline int fill_for(enum walk_goal goal)
{
    return goal == WALK_PRIMARY ? FILL_PRIMARY : FILL_COPIED;
}

/* Asks for another round. Any thread. */
static inline void walk_ask(struct walk *walk, enum walk_need need)
{
    int before = atomic_load(&walk->next);
    while (before < (int)need && !atomic_compare_exchange_weak(&walk->next, &before, (int)need)) {
    }
}

#endif
