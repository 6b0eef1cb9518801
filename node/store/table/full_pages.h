/*
 * The pages that one round of compaction has found full. To ask the allocator about a block costs
 * two cache misses, and a page has many blocks. A page that becomes sparse during the round could
 * not be emptied in it anyway. Two pages may share a bit. Any thread.
 */
#ifndef TORC_NODE_STORE_TABLE_FULL_PAGES_H
#define TORC_NODE_STORE_TABLE_FULL_PAGES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct full_pages {
    size_t mask; /* the number of bits, less one */
    _Atomic uint64_t words[];
};

#define FULL_PAGE_SHIFT 12 /* larger pages only have several bits */

/* For a heap of about so many bytes. NULL if there is no memory. Free it with free(). */
struct full_pages *full_pages_create(uint64_t heap_bytes);

static inline bool full_pages_contain(const struct full_pages *pages, const void *block)
{
    const size_t bit = (uintptr_t)block >> FULL_PAGE_SHIFT & pages->mask;
    return atomic_load_explicit(&pages->words[bit / 64], memory_order_relaxed) >> bit % 64 & 1;
}

static inline void full_pages_add(struct full_pages *pages, const void *block)
{
    const size_t bit = (uintptr_t)block >> FULL_PAGE_SHIFT & pages->mask;
    atomic_fetch_or_explicit(&pages->words[bit / 64], (uint64_t)1 << bit % 64,
                             memory_order_relaxed);
}

#endif
