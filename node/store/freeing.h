/*
 * Frees large structures in steps. A structure of many blocks has a function ..._free_some, which
 * takes a `struct freeing`: what this step may still do, and what it has done. The function goes on
 * where the last step stopped, and returns true while something is left. After the first step the
 * structure must not be used for anything else. Internal to the store.
 */
#ifndef TORC_NODE_STORE_FREEING_H
#define TORC_NODE_STORE_FREEING_H

#include "node/store/allocate.h"

#include <stddef.h>
#include <stdint.h>

/* Returning pages to the system takes time for each page, so pages count as blocks. */
#define FREEING_PAGE_SIZE 4096u
#define FREEING_ALL ((struct freeing){.budget = SIZE_MAX})

struct freeing {
    size_t budget; /* blocks and pages that may still be freed; the last block may exceed it */
    size_t bytes;  /* bytes freed so far */
};

/* For a block that the caller is about to free. */
static inline void freeing_count(struct freeing *freeing, const void *block)
{
    size_t size = store_allocated_size(block);
    size_t cost = 1 + size / FREEING_PAGE_SIZE;
    freeing->bytes += size;
    freeing->budget -= cost < freeing->budget ? cost : freeing->budget;
}

/* NULL is allowed. */
static inline void freeing_release(struct freeing *freeing, void *block)
{
    freeing_count(freeing, block);
    store_release(block);
}

#endif
