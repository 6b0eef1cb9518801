#include "node/index/vectors/near_heap.h"

#include "base/error.h"
#include "node/store/allocate.h"

#include <assert.h>

#define CAPACITY_FIRST 64

void near_heap_deinit(struct near_heap *heap)
{
    store_release(heap->items);
}

static inline bool is_nearer(const struct near_heap *heap, struct near_vector a,
                             struct near_vector b)
{
    if (TORC_LIKELY(a.distance != b.distance)) {
        return a.distance < b.distance;
    }
    return heap->precedes == NULL ? a.vector->entry < b.vector->entry
                                  : heap->precedes(heap->context, a.vector->entry, b.vector->entry);
}

static void replace_top(struct near_heap *heap, struct near_vector item)
{
    size_t at = 0;
    for (size_t child = 1; child < heap->count; at = child, child = 2 * at + 1) {
        if (child + 1 < heap->count &&
            is_nearer(heap, heap->items[child], heap->items[child + 1])) {
            child++;
        }
        if (!is_nearer(heap, item, heap->items[child])) {
            break;
        }
        heap->items[at] = heap->items[child];
    }
    heap->items[at] = item;
}

int near_heap_offer(struct near_heap *heap, struct near_vector item, size_t count_max)
{
    assert(count_max > 0);
    if (heap->count == count_max) {
        if (is_nearer(heap, item, heap->items[0])) {
            replace_top(heap, item);
        }
        return 0;
    }
    if (heap->count == heap->capacity) {
        const size_t capacity = heap->capacity == 0 ? CAPACITY_FIRST : 2 * heap->capacity;
        struct near_vector *items = store_reallocate(heap->items, capacity * sizeof *items);
        if (items == NULL) {
            return TORC_ENOMEM;
        }
        heap->items = items;
        heap->capacity = capacity;
    }
    size_t at = heap->count++;
    for (; at > 0 && is_nearer(heap, heap->items[(at - 1) / 2], item); at = (at - 1) / 2) {
        heap->items[at] = heap->items[(at - 1) / 2];
    }
    heap->items[at] = item;
    return 0;
}

struct near_vector near_heap_pop(struct near_heap *heap)
{
    assert(heap->count > 0);
    const struct near_vector top = heap->items[0];
    heap->count--;
    replace_top(heap, heap->items[heap->count]);
    return top;
}

void near_heap_sort(struct near_heap *heap)
{
    const size_t count = heap->count;
    while (heap->count > 1) {
        const struct near_vector farthest = near_heap_pop(heap);
        heap->items[heap->count] = farthest;
    }
    heap->count = count;
}
