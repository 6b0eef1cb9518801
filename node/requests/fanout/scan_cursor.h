/*
 * A position in a scan over all keys: a slot, and a *place* in it, which is a cursor of
 * keyspace_scan. As a SCAN cursor it is a single number: 0 is the start, and in a reply the end.
 * Positions are ordered by slot, then by place. So the answers of several nodes can be cut at the
 * lowest position that any of them reached. Pure.
 *
 *      bit  52                    15   14   13     0
 *           | upper bits of the place | 1 |  slot  |     within a slot
 *           |            0            | 0 |  slot  |     at its beginning
 *
 * Cursors stay below 2^53, because many clients keep them in a double.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_SCAN_CURSOR_H
#define TORC_NODE_REQUESTS_FANOUT_SCAN_CURSOR_H

#include "base/limits.h"
#include "ring/view/key_groups.h"

#include <assert.h>
#include <stdbool.h>
#include <stdint.h>

#define SCAN_PLACE_BITS 48     /* of keyspace_scan's cursors */
#define SCAN_PLACE_CUT_BITS 10 /* lowest bits of a place, which a cursor has no room for */
#define SCAN_CURSOR_BITS 53    /* integers that a double holds exactly */
#define SCAN_WITHIN_SLOT ((uint64_t)1 << SLOT_BITS)

static_assert(SLOT_BITS + 1 + SCAN_PLACE_BITS - SCAN_PLACE_CUT_BITS <= SCAN_CURSOR_BITS,
              "a cursor holds a slot, the mark and the rest of a place");

struct scan_position {
    uint64_t place; /* cursor within the slot; 0 = its beginning */
    uint32_t slot;  /* SLOT_COUNT = past the last slot: the scan is over */
};

#define SCAN_END ((struct scan_position){0, SLOT_COUNT})

static inline bool scan_position_is_valid(struct scan_position position)
{
    return position.slot < SLOT_COUNT ? position.place >> SCAN_PLACE_BITS == 0
                                      : position.slot == SLOT_COUNT && position.place == 0;
}

/* True if a cursor can name this place exactly. */
static inline bool scan_place_fits(uint64_t place)
{
    return place % ((uint64_t)1 << SCAN_PLACE_CUT_BITS) == 0;
}

/* A place that does not fit is rounded down: some keys come twice, none is missed. */
static inline uint64_t scan_cursor_encode(struct scan_position position)
{
    assert(scan_position_is_valid(position));
    uint64_t place = position.place >> SCAN_PLACE_CUT_BITS;
    if (position.slot == SLOT_COUNT) {
        return 0;
    }
    return place == 0 ? position.slot : place << (SLOT_BITS + 1) | SCAN_WITHIN_SLOT | position.slot;
}

/* Accepts any number. A cursor that no node has given may lead to a place that cannot exist; then
 * the scan goes on with the next slot. */
static inline struct scan_position scan_cursor_decode(uint64_t cursor)
{
    struct scan_position position = {cursor >> (SLOT_BITS + 1) << SCAN_PLACE_CUT_BITS,
                                     (uint32_t)(cursor % SLOT_COUNT)};
    if (!scan_position_is_valid(position)) {
        position.place = 0;
        position.slot++;
    }
    return position;
}

/*
 * A key that moves into or out of a key group may land in a slot that a scan has already passed. So
 * a cursor carries a stamp, which counts those moves, and a scan starts again if the count has
 * changed. The stamp takes the lowest bits of the place, which only a slot of 2^34 keys would use.
 */
#define SCAN_STAMPS 16u
#define SCAN_STAMP_SHIFT (SLOT_BITS + 1)
#define SCAN_STAMP_MASK ((uint64_t)(SCAN_STAMPS - 1) << SCAN_STAMP_SHIFT)

static inline uint64_t scan_stamp(const struct key_groups *groups)
{
    return (uint64_t)(groups->switches % SCAN_STAMPS) << SCAN_STAMP_SHIFT;
}

/* The cursor that a client gets: the position with the current stamp. */
static inline uint64_t scan_cursor_give(struct scan_position position,
                                        const struct key_groups *groups)
{
    const uint64_t cursor = scan_cursor_encode(position);
    return groups == NULL || position.slot == SLOT_COUNT
               ? cursor
               : (cursor & ~SCAN_STAMP_MASK) | SCAN_WITHIN_SLOT | scan_stamp(groups);
}

/* Where a client's scan goes on: at the cursor, or at the start if its stamp is outdated. */
static inline struct scan_position scan_cursor_resume(uint64_t cursor,
                                                      const struct key_groups *groups)
{
    return scan_cursor_decode(groups == NULL ? cursor
                              : (cursor & SCAN_STAMP_MASK) == scan_stamp(groups)
                                  ? cursor & ~SCAN_STAMP_MASK
                                  : 0);
}

/* < 0, 0, > 0 */
static inline int scan_position_compare(struct scan_position a, struct scan_position b)
{
    if (a.slot != b.slot) {
        return a.slot < b.slot ? -1 : 1;
    }
    return (a.place > b.place) - (a.place < b.place);
}

#endif
