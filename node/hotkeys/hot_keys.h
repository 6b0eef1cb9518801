/*
 * The keys that this node has executed the most commands on in the last 5 to 10 seconds. Always on,
 * and fed with samples: see key_stats.h. It needs no timer: a shard ages when it is next used.
 * Any thread.
 */
#ifndef TORC_NODE_HOTKEYS_HOT_KEYS_H
#define TORC_NODE_HOTKEYS_HOT_KEYS_H

#include "node/hotkeys/key_sketch.h"
#include "node/os/spinlock.h"

#define HOT_KEYS_PERIOD_MS 5000

/* Zeroed: empty. */
struct hot_keys {
    struct hot_shard {
        struct spinlock lock;
        uint64_t period;          /* lock; the time divided by HOT_KEYS_PERIOD_MS */
        struct key_sketch sketch; /* lock */
    } shards[SKETCH_SHARDS];
};

/* The sample's weight is a number of calls. `now_ms` is the monotonic clock. */
void hot_keys_add(struct hot_keys *hot, const struct key_sample *sample, uint64_t now_ms);
/* The weights in *out are calls per second, rounded up. */
void hot_keys_rank(struct hot_keys *hot, uint64_t now_ms, struct key_ranking *out);

#endif
