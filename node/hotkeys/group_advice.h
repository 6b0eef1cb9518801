/*
 * Suggests key groups that would stop transactions from crossing slots, from the samples of the
 * last 30 to 60 seconds. Prefixes that occur in one transaction belong to one group. A group is
 * advised if most of its transactions share a collection, as those of a job queue do. If each
 * transaction has keys of its own, hash tags are the remedy: one slot for all keys would only
 * become hot. Needs no timer. Any thread.
 */
#ifndef TORC_NODE_HOTKEYS_GROUP_ADVICE_H
#define TORC_NODE_HOTKEYS_GROUP_ADVICE_H

#include "base/buf.h"
#include "node/hotkeys/crossing.h"
#include "node/os/spinlock.h"

#define ADVICE_PERIOD_MS 30000
#define ADVICE_ENTRIES 64 /* so that a set of entries fits into a uint64_t */
#define ADVICE_RECENT 512 /* recent collections; with more queues, none counts as shared */

/* A transaction is counted in the entry of its first prefix; `seen` grows for all its prefixes. */
struct advice_period {
    uint64_t transactions, samples;
    uint64_t shared; /* samples with a collection that was used shortly before */
    uint64_t seen;
    uint64_t met; /* a bit for each entry that has occurred in a transaction with this one */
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
    uint64_t crossing, crossing_before; /* all transactions, in this period and in the last */
};

/* Finishes the sample, which stands for `weight` transactions. `now_ms` is the monotonic clock. */
void group_advice_add(struct group_advice *advice, struct crossing *sample, uint64_t weight,
                      uint64_t now_ms);
/* How many transactions a minute cross slots, whatever their keys. */
uint64_t group_advice_per_minute(struct group_advice *advice, uint64_t now_ms);
/* Drops all samples. */
void group_advice_forget(struct group_advice *advice);
/* Appends a line for each group: "group_advice0:name=rq,per_minute=90,prefixes=rq: 'a*b'". The
 * prefixes are quoted for a shell, in printable ASCII without ',' and '='. So no key can inject a
 * field, a line or a terminal escape. */
void group_advice_write(struct group_advice *advice, uint64_t now_ms, struct buf *out);

#endif
