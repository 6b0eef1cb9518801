/*
 * The pieces of a very large table: segments, found by the high bits of the hash (extendible
 * hashing: Fagin, Nievergelt, Pippenger and Strong 1979). A full segment is split in two, so that a
 * table of ten million keys grows by a few kilobytes at a time. Two neighbours that have become
 * nearly empty are joined again. A *slot* in this file is an entry of the directory, not one of the
 * cluster's slots. Internal to the store; the caller holds the lock that guards the table.
 *
 *      high bits   000  001  010  011  100  101  110  111      depth 3
 *      slots        A    B    C    C    D    D    D    D       A, B: depth 3; C: 2; D: 1
 *      soonest      a    b    c    -    d    -    -    -       each node above: the smaller of two
 */
#ifndef TORC_NODE_STORE_TABLE_DIRECTORY_H
#define TORC_NODE_STORE_TABLE_DIRECTORY_H

#include "node/store/table/segment.h"

#include <stddef.h>
#include <stdint.h>

#define DIRECTORY_DEPTH_MAX 28 /* a tag then ends within the upper 48 bits of the hash */
#define SEGMENT_COUNT_MAX 1024 /* a larger segment is split, which takes some 30 us */

static_assert(DIRECTORY_DEPTH_MAX + TAG_BITS <= 48, "a cursor has 48 bits");

struct directory {
    uint8_t depth;                                 /* 2^depth slots */
    uint32_t capacity_max;                         /* entries that a segment has at most */
    uint32_t segments_at[DIRECTORY_DEPTH_MAX + 1]; /* segments, by depth */
    uint64_t *soonest; /* a tree of minima, laid out as a heap: root at 1, leaves from 2^depth on */
    uint64_t memory;   /* of the directory and its segments, without the objects */
    size_t freed;      /* while it is being freed: slots before this one are done */
    struct segment *slots[]; /* a segment of lesser depth fills several neighbouring slots */
};

static inline struct segment *directory_segment(const struct directory *directory, uint64_t hash)
{
    return directory->slots[hash >> (64 - directory->depth)];
}

/* The first slot of the segment with that hash. */
static inline size_t directory_first_slot(const struct directory *directory,
                                          const struct segment *segment, uint64_t hash)
{
    size_t slot = (size_t)(hash >> (64 - directory->depth));
    return slot & ~(((size_t)1 << (directory->depth - segment->depth)) - 1);
}

/* Creates a directory of that depth with the segments of `from`, which does not change; with `from`
 * NULL it has no segments. No segment may be deeper than `depth`. NULL if there is no memory. */
struct directory *directory_create(unsigned depth, const struct directory *from);
void directory_destroy(struct directory *directory);  /* frees the directory, not the segments */
void directory_relocate(struct directory *directory); /* call it after the block has moved */
/* Puts the segment into all its slots, and its hint into the tree. */
void directory_place(struct directory *directory, struct segment *segment, uint64_t hash);
/* Copies the segment's expiry hint to the tree. */
void directory_update_soonest(struct directory *directory, const struct segment *segment,
                              uint64_t hash);
/* The first slot from `from` on whose segment has a hint of at most `limit_ms`. SIZE_MAX if there
 * is none. */
size_t directory_next_due(const struct directory *directory, size_t from, uint64_t limit_ms);

#endif
