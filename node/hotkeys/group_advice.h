/*
 * The key groups that would stop transactions from crossing slots, by the samples of the last 30 to
 * 60 seconds. Prefixes that meet in a transaction belong to one group. It is advised if most of its
 * transactions share a collection, as those of a queue do. If each has keys of its own, they need
 * hash tags, and one slot for all would only make it hot. It needs no timer. Any thread.
 */
#ifndef TORC_NODE_HOTKEYS_GROUP_ADVICE_H
#define TORC_NODE_HOTKEYS_GROUP_ADVICE_H

#include "base/buf.h"
#include "node/hotkeys/crossing.h"
#include "node/os/spinlock.h"

#define ADVICE_PERIOD_MS 30000
#define ADVICE_ENTRIES 64 /* a set of them is one word */
#define ADVICE_RECENT 512 /* collections: more queues than that share none */

/* A transaction counts at its first prefix, and is seen at all of them. */
struct advice_period {
    uint64_t transactions, samples;
    uint64_t shared; /* samples with a collection that was used shortly before */
    uint64_t seen;
    uint64_t met; /* the entries that it has met, a bit for each */
    const struct framework *framework;
};

/* Zeroed: empty. */
struct group_advice {
    struct spinlock lock;
    /* lock */
    uint64_t period; /* the time divided by ADVICE_PERIOD_MS */
    struct advice_entry {
        struct crossing_prefix prefix; /* size 0 = the entry is free */
        struct advice_period current, previous;
    } entries[ADVICE_ENTRIES];
    uint64_t recent[ADVICE_RECENT];
};

/* Finishes the sample, which stands for `weight` transactions. `now_ms` is the monotonic clock. */
void group_advice_add(struct group_advice *advice, struct crossing *sample, uint64_t weight,
                      uint64_t now_ms);
/* Drops all samples. */
void group_advice_forget(struct group_advice *advice);
/* Appends a line for each group: "group_advice0:name=rq,per_minute=90,prefixes=rq: 'a*b'". The
 * prefixes are words for a shell, in visible ASCII without ',' and '='. So no key can add an item
 * or a line, or do anything in a terminal. */
void group_advice_write(struct group_advice *advice, uint64_t now_ms, struct buf *out);

#endif
