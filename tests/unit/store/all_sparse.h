/*
 * Takes the place of node/store/table/sparse.h, which asks jemalloc: here every block is sparse,
 * and every move is to another place.
 */
#ifndef TORC_TESTS_UNIT_STORE_ALL_SPARSE_H
#define TORC_TESTS_UNIT_STORE_ALL_SPARSE_H

#include "node/store/allocate.h"
#include "node/store/table/sparse.h"

#include <assert.h>
#include <string.h>

static bool moves_fail;
static bool none_is_sparse;                               /* in place of all */
static void (*on_move)(const void *from, const void *to); /* or NULL */

/* A block of exactly that allocated size, as jemalloc would give. glibc may round up, to use all of
 * a free block: such a block is held until a better one is found. */
static void *allocate_exactly(size_t size)
{
    void *block = store_allocate(size);
    if (block == NULL || store_allocated_size(block) == size) {
        return block;
    }
    void *better = store_allocated_size(block) - size < 64 ? allocate_exactly(size) : NULL;
    store_release(block);
    return better;
}

/* NOLINTBEGIN(misc-definitions-in-headers): each test is a program of one file */
bool sparse_is_known(void)
{
    return true;
}

uint32_t sparse_blocks(void *const *blocks, unsigned count)
{
    assert(count <= SPARSE_BLOCKS_MAX);
    for (unsigned i = 0; i < count; i++) {
        assert(blocks[i] != NULL);
    }
    if (none_is_sparse) {
        return 0;
    }
    return count == 32 ? UINT32_MAX : ((uint32_t)1 << count) - 1;
}

void *sparse_move(void *block)
{
    size_t size = store_allocated_size(block);
    void *moved = moves_fail ? NULL : allocate_exactly(size);
    if (moved != NULL) {
        if (on_move != NULL) {
            on_move(block, moved);
        }
        memcpy(moved, block, size);
        memset(block, 0xff, size);
        store_release(block);
    }
    return moved;
}
/* NOLINTEND(misc-definitions-in-headers) */

#endif
