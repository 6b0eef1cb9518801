#include "node/store/algorithms/partial_sort.h"

#include <stdlib.h>
#include <string.h>

#define WHOLE_SHARE 8 /* if 1/8 of the items are wanted, all are sorted at once */
/* glibc's qsort merges in a copy. For larger items than this, it sorts pointers instead. */
#define COPIED_SIZE_MAX 32

size_t partial_sort_memory(size_t count, size_t size, size_t wanted)
{
    const size_t sorted = wanted >= count / WHOLE_SHARE ? count : 2 * wanted;
    return sorted * (size <= COPIED_SIZE_MAX ? size : 2 * sizeof(void *));
}

/* Collects candidates after the best items so far, and sorts again when they are as many. */
void partial_sort(void *items, size_t count, size_t size, size_t wanted,
                  int (*compare)(const void *, const void *))
{
    char *base = items;
    size_t kept = 0;
    if (wanted == 0) {
        return;
    }
    if (wanted >= count / WHOLE_SHARE) {
        qsort(items, count, size, compare);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (i < 2 * wanted || compare(base + i * size, base + (wanted - 1) * size) < 0) {
            memmove(base + kept++ * size, base + i * size, size);
        }
        if (kept == 2 * wanted || i + 1 == count) {
            qsort(items, kept, size, compare);
            kept = wanted;
        }
    }
}
