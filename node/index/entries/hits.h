/*
 * The keys that a search has found, and their order. A node chooses its hits with the same
 * comparison that merges the hits of all nodes, so the answer does not depend on where the keys
 * are. Pure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_HITS_H
#define TORC_NODE_INDEX_ENTRIES_HITS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum hit_order_kind {
    HITS_BY_SCORE, /* the highest first; `descending` is ignored */
    HITS_BY_FIELD,
    HITS_BY_DISTANCE,
    HITS_UNORDERED, /* any hits in any order, which saves comparing them */
};

struct hit_order {
    enum hit_order_kind kind;
    size_t position; /* of the field in the schema, or of the distance in hit.distances */
    bool descending;
};

enum sort_value_kind { SORT_VALUE_NUMBER, SORT_VALUE_TEXT, SORT_VALUE_MISSING };

struct sort_value {
    enum sort_value_kind kind;
    double number;
    struct bytes text;
};

struct hit {
    struct bytes key;
    unsigned slot;
    double score;
    struct sort_value sort;  /* for HITS_BY_FIELD and HITS_BY_DISTANCE; otherwise missing */
    double nearness;         /* the distance that the KNN clause has measured; else 0 */
    const double *distances; /* those that the query names, in its order; NaN = the hit has none */
};

/* Owns all that its hits point to, so it outlasts changes of the index. Zeroed = empty. */
struct hits {
    uint64_t total; /* all matches, also those beyond the limit */
    size_t count;
    size_t distance_count; /* of each hit */
    struct hit *items;
};

void hits_deinit(struct hits *hits);

/* As memcmp: negative if `a` comes first. Missing values come last in both directions. Ties are
 * broken by the keys, bytewise and ascending in both directions. */
int hit_compare(const struct hit_order *order, const struct hit *a, const struct hit *b);
/* The same for the order in which a KNN clause chooses its k hits: by nearness, then by key. */
int hit_compare_nearness(const struct hit *a, const struct hit *b);

#endif
