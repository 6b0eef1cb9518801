/*
 * Moves the blocks of a table out of pages that are nearly empty (sparse.h). Internal to the store;
 * the caller holds the lock that guards the table.
 */
#ifndef TORC_NODE_STORE_TABLE_COMPACTION_H
#define TORC_NODE_STORE_TABLE_COMPACTION_H

#include <stddef.h>
#include <stdint.h>

struct full_pages;
struct segment;

struct compaction {
    size_t moved;                  /* blocks */
    int64_t delta;                 /* bytes: a block may be larger where it is now */
    struct full_pages *full_pages; /* their objects are passed over; or NULL */
};

/* Moves a block that is known to be sparse. Both return where the block is now. */
void *compaction_move(struct compaction *compaction, void *block);
void *compaction_move_if_sparse(struct compaction *compaction, void *block);
/* Moves the segment's own array, and its objects. */
void compaction_move_entries(struct compaction *compaction, struct segment *segment);
void compaction_move_objects(struct compaction *compaction, struct segment *segment);

#endif
