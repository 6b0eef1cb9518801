/* A binary heap of vectors by distance, with the farthest on top. One search owns it. Pure. */
#ifndef TORC_NODE_INDEX_VECTORS_NEAR_HEAP_H
#define TORC_NODE_INDEX_VECTORS_NEAR_HEAP_H

#include "base/attributes.h"
#include "node/index/vectors/stored_vector.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A zeroed heap is empty. */
struct near_heap {
    struct near_vector *items; /* items[0] is the top */
    size_t count, capacity;
    /* Orders the entries of two vectors at the same distance. NULL: the lower number is nearer. */
    bool (*precedes)(void *context, uint32_t a, uint32_t b);
    void *context;
};

void near_heap_deinit(struct near_heap *heap);

/* Adds the item, and keeps only the nearest `count_max` items (at least 1). 0 or TORC_ENOMEM. */
TORC_MUST_USE int near_heap_offer(struct near_heap *heap, struct near_vector item,
                                  size_t count_max);
/* Takes out the top, which must exist. */
struct near_vector near_heap_pop(struct near_heap *heap);
/* Sorts the items, the nearest first. Afterwards they are no heap. */
void near_heap_sort(struct near_heap *heap);

#endif
