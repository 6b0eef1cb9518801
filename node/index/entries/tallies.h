/*
 * Counts of an index for each slot, so that the counts of a set of slots need no look at entries.
 * Slots are in groups of 64. A group has its own sum, and takes memory only for the slots that have
 * entries. Zeroed = empty. Pure; the owner guards it.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_TALLIES_H
#define TORC_NODE_INDEX_ENTRIES_TALLIES_H

#include "base/attributes.h"
#include "ring/slot_set.h"

#define TALLY_GROUP_SLOTS 64u
#define TALLY_GROUP_COUNT (SLOT_COUNT / TALLY_GROUP_SLOTS)

struct tally {
    uint32_t entries;
    uint32_t documents; /* entries of keys that could be indexed */
    uint64_t records;   /* see struct index_counts */
    uint64_t length;    /* words */
};

struct tallies {
    uint64_t occupied[TALLY_GROUP_COUNT]; /* a bit for each slot that has entries */
    /* The group's sum, then its occupied slots in order. NULL if it has none. */
    struct tally *groups[TALLY_GROUP_COUNT];
    size_t memory; /* bytes allocated */
};

void tally_subtract(struct tally *tally, const struct tally *part);

void tallies_deinit(struct tallies *tallies);
/* `part` has at least one entry. 0, or TORC_ENOMEM, but only if the slot has no entry yet. */
int tallies_add(struct tallies *tallies, unsigned slot, const struct tally *part) TORC_MUST_USE;
void tallies_subtract(struct tallies *tallies, unsigned slot, const struct tally *part);
struct tally tallies_sum(const struct tallies *tallies, const struct slot_set *slots);
/* The first slot of the set, from `slot` on, that has entries. SLOT_COUNT if there is none. */
unsigned tallies_next_slot(const struct tallies *tallies, const struct slot_set *slots,
                           unsigned slot);

static inline bool tallies_has_slot(const struct tallies *tallies, unsigned slot)
{
    return (tallies->occupied[slot / TALLY_GROUP_SLOTS] >> slot % TALLY_GROUP_SLOTS & 1) != 0;
}

#endif
