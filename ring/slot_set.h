/* A set of slots, one bit each. Zeroed = empty. The struct is sent and stored as it is. */
#ifndef TORC_RING_SLOT_SET_H
#define TORC_RING_SLOT_SET_H

#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct slot_set {
    uint8_t bits[SLOT_COUNT / 8];
};

static inline bool slot_set_has(const struct slot_set *set, unsigned slot)
{
    return (set->bits[slot / 8] >> slot % 8 & 1) != 0;
}

static inline void slot_set_put(struct slot_set *set, unsigned slot, bool in)
{
    const unsigned bit = 1u << slot % 8;
    set->bits[slot / 8] = (uint8_t)(in ? set->bits[slot / 8] | bit : set->bits[slot / 8] & ~bit);
}

static inline void slot_set_join(struct slot_set *set, const struct slot_set *other)
{
    for (size_t i = 0; i < sizeof(set->bits); i++) {
        set->bits[i] |= other->bits[i];
    }
}

static inline unsigned slot_set_count(const struct slot_set *set)
{
    unsigned count = 0;
    for (size_t i = 0; i < sizeof(set->bits); i++) {
        count += (unsigned)__builtin_popcount(set->bits[i]);
    }
    return count;
}

#endif
