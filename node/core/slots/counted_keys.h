/*
 * Tells how many keys the primary slots have in a database, without their locks, from the last
 * counts of both stores (store/keys/key_counts.h). It works on the 64 slots of one word of a bitmap
 * at a time. Any thread.
 */
#ifndef TORC_NODE_CORE_SLOTS_COUNTED_KEYS_H
#define TORC_NODE_CORE_SLOTS_COUNTED_KEYS_H

#include "node/core/node.h"
#include "node/store/keys/key_counts.h"

/* The word's other slots are not primary, or have no keys. */
struct counted_word {
    unsigned database, word;
    uint64_t unknown; /* these slots must be locked and counted */
    uint64_t filled;  /* these have keys, and their counts are known */
    bool has_sum;     /* `sum` counts the keys of just the slots in `filled` */
    size_t sum;
};

/* `doubted`: primary slots whose last count is not to be used, although it has not changed. */
static inline struct counted_word counted_word_read(const struct node *node, unsigned database,
                                                    unsigned word, uint64_t doubted)
{
    const uint64_t primary = atomic_load(&node->slot_roles.primary[word]);
    const struct counted_slots one = store_counted_slots(node->store, database, word);
    const struct counted_slots other = store_counted_slots(node->incoming_store, database, word);
    const uint64_t unknown = primary & (doubted | one.changed | other.changed);
    const uint64_t filled = one.filled | other.filled;
    /* Another thread may count an unknown slot at any time, and so add it to the sum. */
    return (struct counted_word){.database = database,
                                 .word = word,
                                 .unknown = unknown,
                                 .filled = primary & ~unknown & filled,
                                 .has_sum = unknown == 0 && (filled & ~primary) == 0,
                                 .sum = one.sum + other.sum};
}

/* The keys of those slots that are both in `slots` and in counted->filled. */
static inline size_t counted_word_keys(const struct node *node, const struct counted_word *counted,
                                       uint64_t slots)
{
    if (counted->has_sum && slots == UINT64_MAX) {
        return counted->sum;
    }
    slots &= counted->filled;
    return store_counted_keys(node->store, counted->database, counted->word, slots) +
           store_counted_keys(node->incoming_store, counted->database, counted->word, slots);
}

/* Counts a primary slot again, if keys have come or gone. Slot lock held. */
void slot_recount(const struct node *node, struct slot *slot, unsigned database);

#endif
