/*
 * A range of places, divided into *cells* of equal width. A cell's digest is the sum of its keys'
 * fingerprints. Both sides of a compared refill (copy_compare.h) compute the same cells, and
 * OP_REFILL_COMPARE carries those of the sender. In a set of cells, bit i stands for cell i. Pure.
 */
#ifndef TORC_REPLICATION_CELLS_H
#define TORC_REPLICATION_CELLS_H

#include "replication/op.h"

#define CELLS_MAX 64

struct cells {
    struct place_range range; /* within one database */
    unsigned count;           /* 1 to CELLS_MAX, and at most the range's places */
    uint64_t filled;          /* the cells that have keys */
    uint64_t listed;          /* of those, the cells with a digest: each key has a fingerprint */
    uint64_t digests[CELLS_MAX];
    uint64_t key_counts[CELLS_MAX], sizes[CELLS_MAX]; /* sizes: bytes */
};

static inline bool cells_has(uint64_t set, unsigned index)
{
    return (set >> index & 1) != 0;
}

/* The places of one of `count` cells. The last cell also takes the remainder. */
struct place_range cells_part(struct place_range range, unsigned count, unsigned index);
/* Adds a key of the range to its cell. */
void cells_add(struct cells *cells, const struct key_fingerprint *key);
/* The cells of `ours` that have no key, or exactly the keys of `theirs`. */
uint64_t cells_to_keep(const struct cells *ours, const struct cells *theirs);

/* Returns an OP_REFILL_COMPARE, which borrows *payload. Out of memory shows in payload->failed. */
struct op cells_encode(const struct cells *cells, uint64_t question, struct buf *payload);
/* Decodes range, count, `listed` and digests. 0 or TORC_ECORRUPT. */
int cells_decode(const struct op *op, struct cells *out, uint64_t *question) TORC_MUST_USE;

#endif
