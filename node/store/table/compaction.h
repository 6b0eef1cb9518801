/*
 * Moves blocks out of pages that are nearly empty (sparse.h), and counts the work of one step. A
 * block keeps its allocated size, so no account of memory changes. Internal to the store; the
 * caller holds the lock that guards the blocks.
 */
#ifndef TORC_NODE_STORE_TABLE_COMPACTION_H
#define TORC_NODE_STORE_TABLE_COMPACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct full_pages;
struct segment;
struct table;

struct compaction {
    struct full_pages *full_pages; /* their blocks are passed over; or NULL */
    size_t budget; /* work that the step may still do; 1 is the work of looking at one block */
    size_t moved;  /* blocks */
    size_t moved_bytes;
};

#define TREAP_SEARCH_WORK 4 /* in a large treap, most of whose levels are in the cache */

/* For work beside looking at blocks and moving them. */
static inline void compaction_spend(struct compaction *compaction, size_t work)
{
    compaction->budget -= work < compaction->budget ? work : compaction->budget;
}

/* True if the block should be moved. NULL is allowed. */
bool compaction_is_sparse(struct compaction *compaction, void *block);
/* Moves a block that is known to be sparse. Both return where the block is now. */
void *compaction_move(struct compaction *compaction, void *block);
void *compaction_move_if_sparse(struct compaction *compaction, void *block);

/* Moves the segment for that hash, and its array. With the first segment it moves the table's
 * directory too. Returns where the segment is now. */
struct segment *compaction_move_segment(struct compaction *compaction, struct table *table,
                                        uint64_t hash);
/* Moves the segment's objects from that hash on, but not what they keep outside. Returns the hash
 * at which to go on: segment_end_hash, or an earlier one if it has moved many bytes. */
uint64_t compaction_move_objects(struct compaction *compaction, struct segment *segment,
                                 uint64_t hash);

#endif
