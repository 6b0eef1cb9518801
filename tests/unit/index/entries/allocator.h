/*
 * Takes the place of the store's allocator, to count the bytes in use and to fail on demand. The
 * linker takes a member of a static library only for what is still undefined.
 */
#ifndef TORC_TESTS_UNIT_INDEX_ENTRIES_ALLOCATOR_H
#define TORC_TESTS_UNIT_INDEX_ENTRIES_ALLOCATOR_H

#include "node/store/allocate.h"

#include <malloc.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static size_t allocations_left = SIZE_MAX;
static size_t bytes_in_use;

static inline bool may_allocate(void)
{
    if (allocations_left == 0) {
        return false;
    }
    allocations_left -= allocations_left == SIZE_MAX ? 0 : 1;
    return true;
}

/* NOLINTBEGIN(misc-definitions-in-headers): each test is a program of one file */
size_t store_allocated_size(const void *block)
{
    return malloc_usable_size((void *)(size_t)block);
}

void *store_allocate(size_t size)
{
    void *block = may_allocate() ? malloc(size) : NULL;
    bytes_in_use += store_allocated_size(block);
    return block;
}

void *store_reallocate(void *block, size_t size)
{
    const size_t before = store_allocated_size(block);
    void *moved = may_allocate() ? realloc(block, size) : NULL;
    bytes_in_use += moved == NULL ? 0 : store_allocated_size(moved) - before;
    return moved;
}

void store_release(void *block)
{
    bytes_in_use -= store_allocated_size(block);
    free(block);
}
/* NOLINTEND(misc-definitions-in-headers) */

#endif
