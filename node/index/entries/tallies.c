#include "node/index/entries/tallies.h"

#include "base/error.h"
#include "node/store/allocate.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

static_assert(SLOT_COUNT % TALLY_GROUP_SLOTS == 0, "a group is one word of a set of slots");

static void tally_add(struct tally *tally, const struct tally *part)
{
    tally->entries += part->entries;
    tally->documents += part->documents;
    tally->records += part->records;
    tally->length += part->length;
}

void tally_subtract(struct tally *tally, const struct tally *part)
{
    assert(tally->entries >= part->entries);
    tally->entries -= part->entries;
    tally->documents -= part->documents;
    tally->records -= part->records;
    tally->length -= part->length;
}

void tallies_deinit(struct tallies *tallies)
{
    for (size_t i = 0; i < TALLY_GROUP_COUNT; i++) {
        store_release(tallies->groups[i]);
    }
    *tallies = (struct tallies){0};
}

static uint64_t bit_of(unsigned slot)
{
    return UINT64_C(1) << slot % TALLY_GROUP_SLOTS;
}

/* Where the slot is, or would be, in its group. */
static size_t position_of(const struct tallies *tallies, unsigned slot)
{
    const uint64_t before = tallies->occupied[slot / TALLY_GROUP_SLOTS] & (bit_of(slot) - 1);
    return 1 + (size_t)__builtin_popcountll(before);
}

static size_t size_of_group(const struct tallies *tallies, size_t group)
{
    return 1 + (size_t)__builtin_popcountll(tallies->occupied[group]);
}

static int occupy(struct tallies *tallies, unsigned slot)
{
    const size_t group = slot / TALLY_GROUP_SLOTS, at = position_of(tallies, slot);
    const size_t count = size_of_group(tallies, group), size = (count + 1) * sizeof(struct tally);
    struct tally *items = tallies->groups[group];
    const size_t allocated = store_allocated_size(items);
    if (items == NULL || allocated < size) {
        items = items == NULL ? store_allocate(size) : store_reallocate(items, size);
        if (items == NULL) {
            return TORC_ENOMEM;
        }
        if (tallies->groups[group] == NULL) {
            items[0] = (struct tally){0};
        }
        tallies->groups[group] = items;
        tallies->memory += store_allocated_size(items) - allocated;
    }
    memmove(items + at + 1, items + at, (count - at) * sizeof(*items));
    items[at] = (struct tally){0};
    tallies->occupied[group] |= bit_of(slot);
    return 0;
}

int tallies_add(struct tallies *tallies, unsigned slot, const struct tally *part)
{
    if (!tallies_has_slot(tallies, slot) && occupy(tallies, slot) != 0) {
        return TORC_ENOMEM;
    }
    struct tally *items = tallies->groups[slot / TALLY_GROUP_SLOTS];
    tally_add(&items[0], part);
    tally_add(&items[position_of(tallies, slot)], part);
    return 0;
}

void tallies_subtract(struct tallies *tallies, unsigned slot, const struct tally *part)
{
    assert(tallies_has_slot(tallies, slot));
    const size_t group = slot / TALLY_GROUP_SLOTS, at = position_of(tallies, slot);
    struct tally *items = tallies->groups[group];
    tally_subtract(&items[0], part);
    tally_subtract(&items[at], part);
    if (items[at].entries > 0) {
        return;
    }
    tallies->occupied[group] &= ~bit_of(slot);
    memmove(items + at, items + at + 1, (size_of_group(tallies, group) - at) * sizeof(*items));
    if (tallies->occupied[group] == 0) {
        tallies->memory -= store_allocated_size(items);
        store_release(items);
        tallies->groups[group] = NULL;
    }
}

/* The group's slots that are in the set, and have entries. */
static uint64_t chosen_in(const struct tallies *tallies, const struct slot_set *slots, size_t group)
{
    uint64_t bits;
    memcpy(&bits, slots->bits + group * sizeof(bits), sizeof(bits));
    return le64toh(bits) & tallies->occupied[group];
}

struct tally tallies_sum(const struct tallies *tallies, const struct slot_set *slots)
{
    struct tally sum = {0};
    for (size_t group = 0; group < TALLY_GROUP_COUNT; group++) {
        const uint64_t chosen = chosen_in(tallies, slots, group);
        const struct tally *item = tallies->groups[group];
        if (chosen == 0) {
            continue;
        }
        if (chosen == tallies->occupied[group]) {
            tally_add(&sum, item);
            continue;
        }
        for (uint64_t left = tallies->occupied[group]; (left & chosen) != 0; left &= left - 1) {
            item++;
            if ((left & -left & chosen) != 0) {
                tally_add(&sum, item);
            }
        }
    }
    return sum;
}

unsigned tallies_next_slot(const struct tallies *tallies, const struct slot_set *slots,
                           unsigned slot)
{
    uint64_t wanted = ~(bit_of(slot) - 1);
    for (unsigned group = slot / TALLY_GROUP_SLOTS; group < TALLY_GROUP_COUNT; group++) {
        const uint64_t chosen = chosen_in(tallies, slots, group) & wanted;
        if (chosen != 0) {
            return group * TALLY_GROUP_SLOTS + (unsigned)__builtin_ctzll(chosen);
        }
        wanted = UINT64_MAX;
    }
    return SLOT_COUNT;
}
