/* Sorts only the front of an array, for LIMIT and COUNT. Pure; any thread. */
#ifndef TORC_NODE_STORE_ALGORITHMS_PARTIAL_SORT_H
#define TORC_NODE_STORE_ALGORITHMS_PARTIAL_SORT_H

#include <stddef.h>

/* As qsort, but only the first `wanted` items are right afterwards; the others are lost. `wanted`
 * is at most `count`. Takes O(count * log(wanted)). */
void partial_sort(void *items, size_t count, size_t size, size_t wanted,
                  int (*compare)(const void *, const void *));
/* The bytes that partial_sort allocates for a moment. */
size_t partial_sort_memory(size_t count, size_t size, size_t wanted);

#endif
