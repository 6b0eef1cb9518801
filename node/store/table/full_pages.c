#include "node/store/table/full_pages.h"

#include <stdlib.h>

/* The heap's addresses have gaps, and two pages should seldom share a bit. */
#define BITS_PER_PAGE 4
#define BITS_MIN (1u << 18)

struct full_pages *full_pages_create(uint64_t heap_bytes)
{
    size_t bits = BITS_MIN;
    while (bits < BITS_PER_PAGE * (heap_bytes >> FULL_PAGE_SHIFT)) {
        bits *= 2;
    }
    struct full_pages *pages = calloc(1, sizeof(*pages) + bits / 8);
    if (pages != NULL) {
        pages->mask = bits - 1;
    }
    return pages;
}
