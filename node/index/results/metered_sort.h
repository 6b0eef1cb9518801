/* A sort that shows its progress, and that a meter can stop. Pure. */
#ifndef TORC_NODE_INDEX_RESULTS_METERED_SORT_H
#define TORC_NODE_INDEX_RESULTS_METERED_SORT_H

#include "base/meter.h"

struct metered_sort {
    void *items;
    size_t count, item_size;
    size_t text_bytes; /* of all items together, which comparisons may read */
    int (*compare)(const void *a, const void *b, void *context);
    void *context;
};

/* False if the meter has refused. The items are then in any order. */
bool metered_sort(struct metered_sort sort, struct meter *meter) TORC_MUST_USE;

#endif
