/* The store's allocator, with a sum of the bytes that are in use. Whoever owns the sum guards it.
 */
#ifndef TORC_NODE_INDEX_VECTORS_COUNTED_H
#define TORC_NODE_INDEX_VECTORS_COUNTED_H

#include "node/store/allocate.h"
#include "node/store/table/sparse.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

/* Zeroed. NULL if there is no memory. */
static inline void *counted_allocate(size_t *memory, size_t size)
{
    void *block = store_allocate(size);
    if (block != NULL) {
        memset(block, 0, size);
        *memory += store_allocated_size(block);
    }
    return block;
}

/* As realloc; `size` is not 0. */
static inline void *counted_reallocate(size_t *memory, void *block, size_t size)
{
    const size_t before = store_allocated_size(block);
    void *moved = store_reallocate(block, size);
    if (moved != NULL) {
        *memory = *memory - before + store_allocated_size(moved);
    }
    return moved;
}

/* NULL is allowed. */
static inline void counted_release(size_t *memory, void *block)
{
    *memory -= store_allocated_size(block);
    store_release(block);
}

/* True if the block is in a nearly empty page. NULL is allowed. */
static inline bool counted_is_sparse(void *block)
{
    return block != NULL && sparse_blocks(&block, 1) != 0;
}

/* Moves the block to a fuller page, and counts that in *moved. Returns where the block is now. */
static inline void *counted_move(size_t *memory, void *block, size_t *moved)
{
    const size_t before = store_allocated_size(block);
    void *now = sparse_move(block);
    if (now == NULL) {
        return block;
    }
    *memory = *memory - before + store_allocated_size(now);
    ++*moved;
    return now;
}

/* Both of the above. */
static inline void *counted_compact(size_t *memory, void *block, size_t *moved)
{
    return counted_is_sparse(block) ? counted_move(memory, block, moved) : block;
}

#endif
