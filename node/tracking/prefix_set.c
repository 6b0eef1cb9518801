#include "node/tracking/prefix_set.h"

#include "base/error.h"
#include "base/min_max.h"

#include <stdlib.h>

static void free_bytes(struct bytes bytes)
{
    free((void *)(uintptr_t)bytes.data);
}

void prefix_set_deinit(struct prefix_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        free_bytes(set->items[i]);
    }
    free(set->items);
    *set = (struct prefix_set){0};
}

/* How many prefixes of the set come before `text`, or are equal to it. */
static size_t count_up_to(const struct prefix_set *set, struct bytes text)
{
    size_t low = 0;
    for (size_t high = set->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (bytes_compare(set->items[middle], text) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool contains(const struct prefix_set *set, struct bytes prefix)
{
    const size_t rank = count_up_to(set, prefix);
    return rank > 0 && bytes_equal(set->items[rank - 1], prefix);
}

static size_t common_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) {
        size++;
    }
    return size;
}

size_t prefix_set_find(const struct prefix_set *set, struct bytes key)
{
    if (set->count > 0 && set->items[0].size == 0) {
        return 1;
    }
    /* All that lies between a key and its prefix begins with that prefix too. So if the nearest
     * item is no prefix of the key, a prefix can only be in the part that the two have in common.
     */
    size_t rank;
    while ((rank = count_up_to(set, key)) > 0 && !bytes_begin_with(key, set->items[rank - 1])) {
        key.size = common_size(key, set->items[rank - 1]);
    }
    return rank;
}

static int compare_pointed(const void *a, const void *b)
{
    return bytes_compare(**(const struct bytes *const *)a, **(const struct bytes *const *)b);
}

/* Points to each of the prefixes, in sorted order. NULL without memory; free it. */
static const struct bytes **sort(const struct bytes *prefixes, size_t count)
{
    const struct bytes **sorted = malloc((count + 1) * sizeof(const struct bytes *));
    if (sorted != NULL) {
        for (size_t i = 0; i < count; i++) {
            sorted[i] = &prefixes[i];
        }
        qsort(sorted, count, sizeof(const struct bytes *), compare_pointed);
    }
    return sorted;
}

/* Fills the empty set *out with copies of the prefixes that `known` lacks. False without memory. */
static bool copy_new(struct prefix_set *out, const struct prefix_set *known,
                     const struct bytes *prefixes, size_t count)
{
    const struct bytes **sorted = sort(prefixes, count);
    out->items = malloc((count + 1) * sizeof(*out->items));
    bool has_memory = sorted != NULL && out->items != NULL;
    for (size_t i = 0; has_memory && i < count; i++) {
        const struct bytes prefix = *sorted[i];
        if ((i > 0 && bytes_equal(*sorted[i - 1], prefix)) || contains(known, prefix)) {
            continue;
        }
        char *copy = malloc(prefix.size + 1);
        has_memory = copy != NULL;
        if (has_memory) {
            memcpy(copy, prefix.size == 0 ? "" : prefix.data, prefix.size);
            out->items[out->count++] = (struct bytes){copy, prefix.size};
        }
    }
    free(sorted);
    return has_memory;
}

int prefix_set_join(struct prefix_set *out, const struct prefix_set *before,
                    const struct bytes *added, size_t count)
{
    struct prefix_set copies = {0};
    struct bytes *items = copy_new(&copies, before, added, count)
                              ? malloc((before->count + copies.count + 1) * sizeof(*items))
                              : NULL;
    if (items == NULL) {
        prefix_set_deinit(&copies);
        return TORC_ENOMEM;
    }
    size_t old = 0;
    for (size_t i = 0; i <= copies.count; i++) {
        const size_t end = i < copies.count ? count_up_to(before, copies.items[i]) : before->count;
        for (; old < end; old++) {
            items[old + i] = before->items[old];
        }
        if (i < copies.count) {
            items[old + i] = copies.items[i];
        }
    }
    *out = (struct prefix_set){items, before->count + copies.count};
    free(copies.items);
    return TORC_OK;
}

static bool overlaps_with_set(const struct prefix_set *set, struct bytes prefix)
{
    const size_t next = count_up_to(set, prefix);
    return prefix_set_find(set, prefix) != 0 ||
           (next < set->count && bytes_begin_with(set->items[next], prefix));
}

int prefix_set_find_overlap(const struct prefix_set *set, const struct bytes *added, size_t count,
                            size_t *out)
{
    const struct bytes **sorted = sort(added, count);
    if (sorted == NULL) {
        return TORC_ENOMEM;
    }
    /* In sorted order, a prefix is followed at once by all that begin with it. */
    const struct bytes *shortest = NULL;
    *out = count;
    for (size_t i = 0; i < count; i++) {
        const size_t index = (size_t)(sorted[i] - added);
        if (shortest != NULL && bytes_begin_with(*sorted[i], *shortest)) {
            *out = min_u64(*out, min_u64(index, (size_t)(shortest - added)));
        } else {
            shortest = sorted[i];
            *out = overlaps_with_set(set, *shortest) ? min_u64(*out, index) : *out;
        }
    }
    free(sorted);
    return TORC_OK;
}
