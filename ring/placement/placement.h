/*
 * Placement: which members own which slot. A pure function of the members and the number of copies.
 *
 * Members have tokens on a 64-bit circle, PLACEMENT_TOKENS_PER_UNIT for each unit of weight, at
 * places drawn from XXH3 of the node id and the number of the token. Slot s lies at s << 50, so
 * that neighbours mostly have the same owners. Each slot walks clockwise from its place to the
 * first member that has room. This runs in rounds: if more slots reach a member than it has room
 * for, it keeps the nearest ones, and the others walk on. (Consistent hashing with bounded loads,
 * Mirrokni, Thorup and Zadimoghaddam 2018; the rounds are ours.) The result is a value: no clock,
 * no globals, nothing left allocated. It uses whole numbers only, so every machine computes the
 * same.
 *
 * Bounds: no member is primary of more than ceil(1.05 x its share by weight), and the same holds at
 * each replica rank. A member cannot own a slot twice. So its share at a rank is at most what its
 * shares at the ranks before leave; the other members share the rest.
 *
 * If the constraints conflict, they are relaxed in this order: the order of the walk, distinct
 * zones, the bounds (all of them together, by a twentieth at a time). A slot always has distinct
 * owners, and as many as `copies` and the number of members with weight allow.
 */
#ifndef TORC_RING_PLACEMENT_H
#define TORC_RING_PLACEMENT_H

#include "base/attributes.h"
#include "base/limits.h"
#include "ring/node_id.h"

#include <stddef.h>
#include <stdint.h>

#define PLACEMENT_NONE UINT16_MAX
/*
 * Measured over 30 sets of random ids. "add": how many primaries move when a node is added to N
 * equal ones, relative to the least possible (mean / worst). "runs": the number of runs of slots
 * with equal owners at 2 copies; CLUSTER SLOTS lists each run.
 *
 *      tokens, slot's place, offsets      add at N=10   add at N=100   runs at N=3    N=10
 *      256 XXH3(slot)  random             1.04 / 1.11   1.36 / 1.47        13 620   16 190
 *      256 s << 50     random             1.04 / 1.10   1.19 / 1.36           510    2 190
 *      512 s << 50     random             1.02 / 1.06   1.15 / 1.26           990    4 030
 *      512 s << 50     golden ratio       1.02 / 1.07   1.13 / 1.20           990    4 030
 */
#ifndef PLACEMENT_TOKENS_PER_UNIT /* the simulator has few slots, and needs fewer */
#define PLACEMENT_TOKENS_PER_UNIT 512
#endif
/* If there were more (from 2048 nodes of weight 1 on), each member gets proportionally fewer. */
#define PLACEMENT_TOKENS_MAX (1u << 20)

struct placement_member {
    struct node_id id;
    uint32_t weight;  /* thousandths (WEIGHT_UNIT); 0 owns nothing */
    const char *zone; /* zero-terminated; "" = none; borrowed for the call */
};

struct placement {
    uint16_t owners[COPIES_MAX][SLOT_COUNT]; /* [rank][slot]: index into the members as given;
                                                PLACEMENT_NONE where there is no such copy */
};

/*
 * Fills *out. The members must have distinct ids; their order does not change which ids own a slot.
 * Ranks from min(copies, members with weight) on are PLACEMENT_NONE. The owners of a slot are
 * distinct members, of distinct zones if there are enough zones and the bounds allow it; a member
 * of zone "" is in a zone of its own. 0, TORC_ENOMEM, or TORC_EINVAL (copies not 1 .. COPIES_MAX,
 * more than NODES_MAX members, two members with the same id).
 */
int placement_build(struct placement *out, const struct placement_member *members, size_t count,
                    unsigned copies) TORC_MUST_USE;

#endif
