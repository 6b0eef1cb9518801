#include "node/index/results/metered_sort.h"

#include <stdlib.h>

#define COMPARED_BYTES_PER_STEP 256

struct run {
    const struct metered_sort *sort;
    struct meter *meter;
    uint64_t steps; /* of one comparison */
    bool is_stopped;
};

/* qsort cannot be left. But it soon ends once all items are equal. */
static int compare(const void *a, const void *b, void *context)
{
    struct run *run = context;
    run->is_stopped = run->is_stopped || !meter_spend(run->meter, run->steps);
    return run->is_stopped ? 0 : run->sort->compare(a, b, run->sort->context);
}

bool metered_sort(struct metered_sort sort, struct meter *meter)
{
    if (sort.count < 2) {
        return true;
    }
    struct run run = {&sort, meter, 1 + sort.text_bytes / sort.count / COMPARED_BYTES_PER_STEP,
                      false};
    qsort_r(sort.items, sort.count, sort.item_size, compare, &run);
    return !run.is_stopped;
}
