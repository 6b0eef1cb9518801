/*
 * Finds blocks in pages that are so empty that moving the blocks would free the pages, as far as
 * the allocator can say (jemalloc can). For the store and the search indexes. Any thread.
 */
#ifndef TORC_NODE_STORE_TABLE_SPARSE_H
#define TORC_NODE_STORE_TABLE_SPARSE_H

#include <stdbool.h>
#include <stdint.h>

#define SPARSE_BLOCKS_MAX 32u /* asked about at once; the answer has a bit for each */

/* False: no block is ever reported as sparse. */
bool sparse_is_known(void);
/* Bit i: blocks[i] should be moved. */
uint32_t sparse_blocks(void *const *blocks, unsigned count);
/* Moves a block to where the allocator's pages are fullest. It has the same allocated size there.
 * NULL: it stays where it is. */
void *sparse_move(void *block);

#endif
