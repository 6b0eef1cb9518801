/* A merge sort. qsort would spend most of its time in calls, and in mispredicted branches. */
#include "node/store/types/zset/zset_sort.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/store/allocate.h"
#include "node/store/types/zset/zset_bound.h"

struct sorter {
    member_reader *bytes_of_member;
    struct scored *spare; /* has room for half of the items */
};

static inline bool is_before(const struct sorter *sorter, const struct scored *a,
                             const struct scored *b)
{
    if (TORC_LIKELY(a->score != b->score)) {
        return a->score < b->score;
    }
    member_reader *bytes = sorter->bytes_of_member;
    return member_compare(bytes(a->member), bytes(b->member)) < 0;
}

/* Merges the first `left` items with the `right` ones behind them, from the end. */
static void merge(const struct sorter *sorter, struct scored *items, size_t left, size_t right)
{
    if (!is_before(sorter, &items[left], &items[left - 1])) {
        return;
    }
    memcpy(sorter->spare, items + left, right * sizeof(*items));
    while (left > 0 && right > 0) {
        const struct scored *last[] = {&sorter->spare[right - 1], &items[left - 1]};
        const bool takes_left = is_before(sorter, last[0], last[1]);
        items[left + right - 1] = *last[takes_left];
        left -= takes_left;
        right -= !takes_left;
    }
    memcpy(items, sorter->spare, right * sizeof(*items));
}

static void reverse(struct scored *items, size_t count)
{
    for (size_t i = 0; i < count / 2; i++) {
        const struct scored held = items[i];
        items[i] = items[count - 1 - i];
        items[count - 1 - i] = held;
    }
}

int zset_sort(struct scored *items, size_t count, member_reader *bytes_of_member)
{
    if (count < 2) {
        return TORC_OK;
    }
    const struct sorter sorter = {bytes_of_member, store_allocate(count / 2 * sizeof(*items))};
    if (sorter.spare == NULL) {
        return TORC_ENOMEM;
    }
    if (is_before(&sorter, &items[count - 1], &items[0])) {
        reverse(items, count); /* Redis saves a large sorted set from its end */
    }
    for (size_t width = 1; width < count; width *= 2) {
        for (size_t at = 0; at + width < count; at += 2 * width) {
            merge(&sorter, items + at, width, min_u64(width, count - at - width));
        }
    }
    store_release(sorter.spare);
    return TORC_OK;
}
