/* The store's allocator, with a sum of the bytes that are in use. Whoever owns the sum guards it.
 */
#ifndef TORC_NODE_INDEX_VECTORS_COUNTED_H
#define TORC_NODE_INDEX_VECTORS_COUNTED_H

#include "node/store/allocate.h"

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

#endif
