/*
 * The working table of one placement: the members in the order of their ids, how many slots each
 * has and may have at each rank, and the walk along the tokens. It lives as long as one call of
 * placement_build, which owns it. Internal to placement.
 */
#ifndef TORC_RING_PLACEMENT_TABLE_H
#define TORC_RING_PLACEMENT_TABLE_H

#include "base/attributes.h"
#include "base/limits.h"
#include "ring/placement/placement.h"
#include "ring/placement/placement_tokens.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TABLE_NO_WALK UINT32_MAX /* as a cursor: the walk found no member */

struct table {
    size_t member_count;                   /* members with a weight above 0 */
    unsigned zone_count;                   /* distinct zones of these */
    uint32_t weight[NODES_MAX];            /* [member], thousandths */
    uint16_t zone[NODES_MAX];              /* [member], number of its zone */
    uint16_t given[NODES_MAX];             /* [member], its index as the caller gave it */
    uint32_t load[COPIES_MAX][NODES_MAX];  /* slots it owns at a rank */
    uint32_t bound[COPIES_MAX][NODES_MAX]; /* slots it may own at a rank */
    uint16_t (*owners)[SLOT_COUNT];        /* [rank][slot]: member; the caller's, borrowed */
    uint32_t cursor[SLOT_COUNT]; /* [slot]: token where its walk stopped, or TABLE_NO_WALK */
    uint32_t asked[NODES_MAX];   /* [member], in a round: slots that ask it */
    uint32_t room[NODES_MAX];    /* [member], in a round: slots that it can take */
    struct tokens tokens;
};

/* A walk looks for a member that may own `slot` at `rank`, beside its owners at lower ranks, and
 * that has room at `room_rank`. */
struct walk {
    uint16_t slot;
    unsigned rank;
    unsigned room_rank;
    bool zones;        /* only members in other zones than the owners at lower ranks */
    uint64_t distance; /* out: from the slot to the token of the member */
};

/* `owners` is borrowed until table_destroy. 0, TORC_ENOMEM, or TORC_EINVAL (two members of one id).
 */
int table_create(struct table **out, const struct placement_member *members, size_t count,
                 uint16_t (*owners)[SLOT_COUNT]) TORC_MUST_USE;
void table_destroy(struct table *table);

/* Computes the bounds of all ranks from the weights. */
void table_set_bounds(struct table *table, unsigned copies);
/* Raises every bound of the rank by a twentieth of itself and 1. */
void table_raise_bounds(struct table *table, unsigned rank);
/* Sets every cursor to the place of its slot. */
void table_rewind(struct table *table);

/* Walks clockwise from *cursor, and sets it to the token where the walk stopped. Returns the
 * member, or PLACEMENT_NONE if none fits. */
uint16_t table_walk(const struct table *table, struct walk *walk, uint32_t *cursor);
/* True if the member may own the slot of that walk, whether it has room or not. */
bool table_fits(const struct table *table, const struct walk *walk, uint16_t member);

/* Returns how many more slots the member may own at the rank. */
static inline uint32_t table_room(const struct table *table, unsigned rank, uint16_t member)
{
    uint32_t load = table->load[rank][member];
    uint32_t bound = table->bound[rank][member];
    return bound > load ? bound - load : 0;
}

/* Makes the member the owner of the slot at the rank, in place of the one before. */
static inline void table_assign(struct table *table, unsigned rank, uint16_t slot, uint16_t member)
{
    uint16_t before = table->owners[rank][slot];
    if (before != PLACEMENT_NONE) {
        table->load[rank][before]--;
    }
    table->owners[rank][slot] = member;
    table->load[rank][member]++;
}

#endif
