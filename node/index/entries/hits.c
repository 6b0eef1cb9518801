#include "node/index/entries/hits.h"

#include <stdlib.h>

void hits_deinit(struct hits *hits)
{
    free(hits->items); /* keys, texts and distances lie behind the items */
    *hits = (struct hits){0};
}

static int compare_numbers(double a, double b)
{
    return (a > b) - (a < b);
}

static int compare_values(const struct sort_value *a, const struct sort_value *b, bool descending)
{
    if (a->kind != b->kind || a->kind == SORT_VALUE_MISSING) {
        return (int)a->kind - (int)b->kind;
    }
    const struct sort_value *low = descending ? b : a, *high = descending ? a : b;
    return a->kind == SORT_VALUE_NUMBER ? compare_numbers(low->number, high->number)
                                        : bytes_compare(low->text, high->text);
}

int hit_compare(const struct hit_order *order, const struct hit *a, const struct hit *b)
{
    const int compared = order->kind == HITS_BY_SCORE
                             ? compare_numbers(b->score, a->score)
                             : compare_values(&a->sort, &b->sort, order->descending);
    return compared != 0 ? compared : bytes_compare(a->key, b->key);
}

int hit_compare_nearness(const struct hit *a, const struct hit *b)
{
    const int compared = compare_numbers(a->nearness, b->nearness);
    return compared != 0 ? compared : bytes_compare(a->key, b->key);
}
