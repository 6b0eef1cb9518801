/*
 * The keys of a slot whose last write a member may not have acknowledged yet. A read of any other
 * key need not wait for that member. The set may have false positives, but no false negatives.
 * Pure.
 *
 *      the member's stream:  ... acknowledged | older | newer |
 *                                             older_end       position
 *
 * Two Bloom filters take turns, so that keys leave the set even in a slot that always has a write
 * in flight.
 */
#ifndef TORC_REPLICATION_UNFINISHED_H
#define TORC_REPLICATION_UNFINISHED_H

#include <stdbool.h>
#include <stdint.h>

struct unfinished {
    uint64_t older, newer; /* the two Bloom filters */
    uint64_t older_end;    /* position in the stream */
};

#define UNFINISHED_ANY_KEY UINT64_MAX

/* `hash`: XXH3 of the key. */
static inline uint64_t unfinished_bits(uint64_t hash)
{
    return UINT64_C(1) << (hash >> 58) | UINT64_C(1) << (hash & 63);
}

/* Every key is unfinished until that position is acknowledged. */
static inline struct unfinished unfinished_until(uint64_t position)
{
    return (struct unfinished){.older = UNFINISHED_ANY_KEY, .older_end = position};
}

/* Adds a write's keys, before the write is appended at `position`. `older_is_done` says that
 * older_end has been acknowledged. */
static inline void unfinished_add(struct unfinished *keys, uint64_t bits, uint64_t position,
                                  bool older_is_done)
{
    if (older_is_done) {
        *keys = (struct unfinished){.older = keys->newer, .older_end = position};
    }
    keys->newer |= bits;
}

/* The position that a read of one key must wait for; 0 = none. `position`: of the last write. */
static inline uint64_t unfinished_end(const struct unfinished *keys, uint64_t bits,
                                      uint64_t position)
{
    return (keys->newer & bits) == bits   ? position
           : (keys->older & bits) == bits ? keys->older_end
                                          : 0;
}

#endif
