#include "node/store/algorithms/partial_sort.h"

#include <stdlib.h>
#include <string.h>

/* Collects candidates after the best items so far, and sorts again when they are as many. */
void partial_sort(void *items, size_t count, size_t size, size_t wanted,
                  int (*compare)(const void *, const void *))
{
    char *base = items;
    size_t kept = 0;
    if (wanted == 0) {
        return;
    }
    if (wanted >= count / 8) {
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
