/*
 * The members of a large sorted set, ordered by score, and by their bytes where scores are equal. A
 * counted B+tree: finding the rank of an entry, or the entry of a rank, takes logarithmic time. It
 * holds pointers to objects. An object's key is the member, its value the 8 bytes of the score.
 * Somebody else owns the objects, and must change neither key nor value while they are in the tree.
 * Internal to the store. The caller holds the slot's lock, and accounts for `memory`.
 *
 *      node      counts  | 1540 | 2012 |  977 |          entries below each child
 *                firsts  |      | 3.5 b| 9 xy |          the first of them, and its score
 *                children|  │   |  │   |  │   |
 *                           ▼      ▼      ▼
 *      leaf      entries [a b c .. ] ⇄ [ .. ] ⇄ [ .. ]   512 bytes each, none empty
 *
 * Functions that change the tree find entries by rank, and compare nothing. Counted trees: Knuth,
 * The Art of Computer Programming 6.2.3.
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_ORDER_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_ORDER_H

#include "base/attributes.h"
#include "node/store/freeing.h"
#include "node/store/table/object.h"
#include "node/store/types/zset/zset_bound.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct compaction;

#define ORDER_LEAF_MAX 61u
#define ORDER_NODE_MAX 36u
/* Two neighbours with at most so many entries together are joined. */
#define ORDER_LEAF_JOINED_MAX (ORDER_LEAF_MAX * 3 / 4)
#define ORDER_NODE_JOINED_MAX (ORDER_NODE_MAX * 3 / 4)
/* Neighbours hold on average more than half of that each, so that 2^32 entries need fewer
 * levels. */
#define ORDER_HEIGHT_MAX 12u

struct order_leaf {
    uint32_t count;
    struct order_leaf *previous; /* NULL for the first leaf */
    struct order_leaf *next;     /* NULL for the last leaf */
    struct object *entries[ORDER_LEAF_MAX];
};

struct order_node {
    uint32_t length;                       /* children */
    uint32_t counts[ORDER_NODE_MAX];       /* entries below each child */
    double scores[ORDER_NODE_MAX];         /* of `firsts` */
    struct object *firsts[ORDER_NODE_MAX]; /* first entry below each child; not set for the first
                                              child, which needs none */
    void *children[ORDER_NODE_MAX];        /* leaves, or nodes */
};

struct order {
    size_t count;    /* entries */
    size_t memory;   /* bytes allocated, without this struct */
    unsigned height; /* levels of nodes above the leaves */
    void *root;      /* NULL if empty */
};

/* A position among the entries. Borrowed until the tree changes. */
struct order_cursor {
    const struct order_leaf *leaf; /* NULL = after the last entry */
    uint32_t index;
};

/* The member and the score of an object in the tree. */
static inline struct zset_entry order_entry(const struct object *object)
{
    struct zset_entry entry = {.member = object_key(object)};
    memcpy(&entry.score, object_value(object).data, sizeof(entry.score));
    return entry;
}

void order_init(struct order *order);
void order_deinit(struct order *order); /* frees the tree, not the objects */
/* The same in steps: see freeing.h. */
bool order_free_some(struct order *order, struct freeing *freeing);

/* Inserts an object before the entry with that rank, or at the end if `rank` is the count. The
 * caller makes sure that this is its right place. 0 or TORC_ENOMEM (nothing changed). */
int order_insert(struct order *order, size_t rank, struct object *object) TORC_MUST_USE;
/* Removes and returns the entry with that rank, which must exist. */
struct object *order_remove(struct order *order, size_t rank);
/* The entry with that rank has moved in memory, and is now `object`. */
void order_relocate(struct order *order, size_t rank, struct object *object);
/* Moves the nodes and the leaf that begin with the entry of that rank out of sparse pages. The
 * entry must exist. Returns its position. */
struct order_cursor order_compact(struct order *order, size_t rank, struct compaction *compaction);

/* How many entries lie before the bound. */
size_t order_count_before(const struct order *order, const struct zset_bound *bound);

/* The position of the entry with that rank; after the last entry if there is none. */
struct order_cursor order_seek(const struct order *order, size_t rank);
/* Return the entry at the cursor, then move the cursor forward or back. NULL if there is no
 * entry. */
struct object *order_next(struct order_cursor *cursor);
struct object *order_previous(struct order_cursor *cursor);

#endif
