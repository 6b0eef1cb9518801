/*
 * An ordered set of pairs of integers: a key, and the number of something that has this key. An
 * index finds entries by name, number, point and expiry through such sets.
 *
 * It is a counted B+tree, like that of sorted sets (zset_order.h). That tree points to objects,
 * which costs an allocation for each item and a cache miss for each comparison. Here the pairs lie
 * in the leaves, and take 12 bytes each.
 *
 *      branch    pairs     |      | 7, 90 | 9, 12 |     no pair below the child is less
 *                sizes     |  51  |  38   |  62   |     pairs below each child
 *                children  |  │   |   │   |   │   |
 *                             ▼       ▼       ▼
 *      leaves    pairs      [ .. ]  [ .. ]  [ .. ]      none is empty
 *
 * Zeroed = empty. Pure; the owner guards it.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_PAIR_TREE_H
#define TORC_NODE_INDEX_ENTRIES_PAIR_TREE_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PAIR_KEY_MAX (UINT64_MAX - 2) /* bounds and comparisons each add 1 to a key */
#define PAIR_NODE_MAX 63u /* a search takes six steps; a leaf has 768 bytes, and a branch 1536 */

struct pair {
    uint64_t key;
    uint32_t number; /* below UINT32_MAX */
};

/* The keys from `low` to `high`, both included. None if low > high. */
struct key_range {
    uint64_t low, high;
};

struct pair_node {
    uint32_t count;
    uint32_t numbers[PAIR_NODE_MAX];
    uint64_t keys[PAIR_NODE_MAX]; /* UINT64_MAX from `count` on */
};

struct pair_tree {
    struct pair_node *root; /* NULL if empty */
    size_t memory;          /* bytes allocated */
    uint32_t count;
    unsigned height; /* levels of branches */
};

void pair_tree_deinit(struct pair_tree *tree);
/* The pair must be absent. 0, or TORC_ENOMEM and the set is unchanged. */
int pair_tree_insert(struct pair_tree *tree, struct pair pair) TORC_MUST_USE;
/* False if the pair is absent. */
bool pair_tree_remove(struct pair_tree *tree, struct pair pair);
/* How many pairs have their key in the range. Logarithmic time. */
size_t pair_tree_count(const struct pair_tree *tree, struct key_range range);
/* Moves the leaf of *at and the branches above it out of nearly empty pages, and sets *at to the
 * start of the next leaf. False if there is none. */
bool pair_tree_compact(struct pair_tree *tree, struct pair *at, size_t *moved);

#define PAIR_SEEKS_MAX 32u

/* These two descend for several pairs together, so that their cache misses overlap. */

/* Replaces each pair by the first pair of its leaf whose key is not less, or by a key above
 * PAIR_KEY_MAX. The tree is not empty. */
void pair_tree_guess(const struct pair_tree *tree, struct pair *pairs, size_t count);
/* Pulls into the cache what inserting or removing the pairs will need. */
void pair_tree_prefetch(const struct pair_tree *tree, const struct pair *pairs, size_t count);

/* Walks over the pairs of a range in order. Valid until the tree changes. */
struct pair_cursor {
    const struct pair_tree *tree;
    const struct pair_node *leaf;
    uint32_t at;
    struct pair next_leaf; /* its key is above PAIR_KEY_MAX in the last leaf */
    uint64_t high;
};

void pair_cursor_init(struct pair_cursor *cursor, const struct pair_tree *tree,
                      struct key_range range);
/* For pair_cursor_next. False if the range has no further leaf. */
bool pair_cursor_enter_next_leaf(struct pair_cursor *cursor);

/* False at the end of the range. */
static inline bool pair_cursor_next(struct pair_cursor *cursor, struct pair *out)
{
    if (TORC_UNLIKELY(cursor->at == cursor->leaf->count) && !pair_cursor_enter_next_leaf(cursor)) {
        return false;
    }
    *out = (struct pair){cursor->leaf->keys[cursor->at], cursor->leaf->numbers[cursor->at]};
    cursor->at++;
    return out->key <= cursor->high;
}

#endif
