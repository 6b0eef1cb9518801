/*
 * The steps of SORT, apart from where its keys are: sort.c reads them in one slot, and
 * transactions/plan/combine_sort.c asks other slots. Functions that return false have replied with
 * an error.
 *
 *      parse ──► the caller adds the elements ──► weigh ──► order ──► project ──► reply, or store
 */
#ifndef TORC_NODE_COMMANDS_KEY_SORTING_H
#define TORC_NODE_COMMANDS_KEY_SORTING_H

#include "node/commands/call.h"
#include "node/store/algorithms/integer.h"

/* Returns the string of a key, or a field of its hash if `field` is not empty; data NULL if there
 * is none. The result must stay valid as long as it is used. But sorting_weigh copies a text of up
 * to SORT_COPIED_MAX bytes at once. */
typedef struct bytes sort_lookup(void *context, struct bytes key, struct bytes field);

/* The store has no text for the integers that it keeps as numbers. So an item has room for a text
 * of that size, and sorting numbers takes no more memory than sorting other values. */
#define SORT_COPIED_MAX INTEGER_TEXT_SIZE_MAX

/* A copy of a short text, or the `struct bytes` of a borrowed one. */
struct sort_text {
    char room[SORT_COPIED_MAX];
    uint8_t size; /* of the copy; above SORT_COPIED_MAX: the text is borrowed */
};

struct sort_item {
    uint32_t position; /* before sorting */
    struct sort_text element;
    union __attribute__((packed)) {
        struct sort_text weight;
        double score; /* without ALPHA, from sorting_order on */
    };
};

struct sorting {
    struct bytes by;       /* a pattern with a star; size 0: elements are their own weights */
    struct buf gets;       /* of struct bytes: the patterns */
    int64_t offset, limit; /* a negative limit means all */
    size_t store;          /* index of the destination's argument; 0 = none */
    bool unsorted, descending, alpha;
    struct sort_item *items;
    size_t count;
    struct bytes *values; /* the result, which may point into `items`; data NULL = null */
    size_t value_count;
    size_t result_size; /* bytes of `values` and of their texts */
    struct buf key;     /* the one that is being looked up */
};

/* Call sorting_deinit also after a failure. */
bool sorting_parse(struct sorting *sorting, struct call *call) TORC_MUST_USE;
void sorting_deinit(struct sorting *sorting);
/* Frees the items and the result early. Their counts stay. */
void sorting_drop_items(struct sorting *sorting);

static inline size_t sorting_get_count(const struct sorting *sorting)
{
    return buf_size(&sorting->gets) / sizeof(struct bytes);
}
/* How many of `total` elements LIMIT selects, and from which one on. */
size_t sorting_window(const struct sorting *sorting, size_t total, size_t *first);

/* Makes room for `count` calls of sorting_add. */
bool sorting_reserve(struct sorting *sorting, struct call *call, size_t count) TORC_MUST_USE;
/* The element is borrowed if it is longer than SORT_COPIED_MAX. */
void sorting_add(struct sorting *sorting, struct bytes element);
/* Looks up the weights of BY. May be repeated, and then looks up the same keys in the same order.
 */
bool sorting_weigh(struct sorting *sorting, struct call *call, sort_lookup *lookup,
                   void *context) TORC_MUST_USE;
/* Sorts, unless `unsorted`, and keeps the items that LIMIT selects. */
bool sorting_order(struct sorting *sorting, struct call *call) TORC_MUST_USE;
/* Fills `values` by the patterns of GET. May be repeated like sorting_weigh. */
bool sorting_project(struct sorting *sorting, struct call *call, sort_lookup *lookup,
                     void *context) TORC_MUST_USE;
void sorting_reply(const struct sorting *sorting, struct call *call);

#endif
