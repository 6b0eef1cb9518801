/*
 * The keys of a slot whose last write a member may not have acknowledged. A read of any other key
 * need not wait for that member. It may name too many keys, and never too few. Pure.
 *
 *      the member's stream:  ... acknowledged | older | newer |
 *                                             older_end       position
 *
 * Two Bloom filters take turns, so that keys are forgotten also in a slot that always has a write
 * under way.
 */
#ifndef TORC_REPLICATION_UNFINISHED_H
#define TORC_REPLICATION_UNFINISHED_H

#include <stdbool.h>
#include <stdint.h>

struct unfinished {
    uint64_t older, newer; /* the bits of keys */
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

/* Before a write is appended behind `position`. `older_is_done`: older_end is acknowledged. */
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
