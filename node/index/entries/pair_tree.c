#include "node/index/entries/pair_tree.h"

#include "base/error.h"
#include "node/index/vectors/counted.h"
#include "node/store/allocate.h"
#include "node/store/store.h"

#include <assert.h>
#include <string.h>

/* Two neighbours with at most so many items together are joined. */
#define JOINED_MAX (PAIR_NODE_MAX * 3 / 4)
/* A new level takes some thirty times as many insertions as the level before it. */
#define HEIGHT_MAX 12u
#define CACHED_HEIGHT 2u /* a lower tree stays in the cache anyway */

/* The first pair of a branch is (0, 0), so that every pair has a child. */
struct branch {
    struct pair_node node;
    uint32_t sizes[PAIR_NODE_MAX];
    struct pair_node *children[PAIR_NODE_MAX];
};

/* One level of the way from the root to a leaf. */
struct turn {
    struct branch *branch;
    uint32_t child;
};

static struct branch *as_branch(struct pair_node *node)
{
    return (struct branch *)node;
}

static struct pair pair_at(const struct pair_node *node, uint32_t at)
{
    return (struct pair){node->keys[at], node->numbers[at]};
}

static void set_pair(struct pair_node *node, uint32_t at, struct pair pair)
{
    node->keys[at] = pair.key;
    node->numbers[at] = pair.number;
}

/* `height` is 0 for a leaf. */
static struct pair_node *create_node(struct pair_tree *tree, unsigned height)
{
    struct pair_node *node =
        store_allocate(height == 0 ? sizeof(struct pair_node) : sizeof(struct branch));
    if (node != NULL) {
        memset(node, 0xff, sizeof(*node));
        node->count = 0;
        tree->memory += store_allocated_size(node);
    }
    return node;
}

static void destroy_node(struct pair_tree *tree, struct pair_node *node)
{
    tree->memory -= store_allocated_size(node);
    store_release(node);
}

static void destroy_below(struct pair_tree *tree, struct pair_node *node, unsigned height)
{
    for (uint32_t i = 0; height > 0 && i < node->count; i++) {
        destroy_below(tree, as_branch(node)->children[i], height - 1);
    }
    destroy_node(tree, node);
}

void pair_tree_deinit(struct pair_tree *tree)
{
    if (tree->root != NULL) {
        destroy_below(tree, tree->root, tree->height);
    }
    assert(tree->memory == 0);
    *tree = (struct pair_tree){0};
}

/* Copies the items of `source` from `from` on to `target` at `to`, where they then are the last.
 * The two may be the same node. */
static inline void move_tail(struct pair_node *target, uint32_t to, struct pair_node *source,
                             uint32_t from, unsigned height)
{
    const size_t count = source->count - from;
    memmove(target->keys + to, source->keys + from, count * sizeof(uint64_t));
    memmove(target->numbers + to, source->numbers + from, count * sizeof(uint32_t));
    if (height > 0) {
        memmove(as_branch(target)->sizes + to, as_branch(source)->sizes + from,
                count * sizeof(uint32_t));
        memmove(as_branch(target)->children + to, as_branch(source)->children + from,
                count * sizeof(struct pair_node *));
    }
    target->count = to + (uint32_t)count;
}

static inline void remove_item(struct pair_node *node, uint32_t at, unsigned height)
{
    move_tail(node, at, node, at + 1, height);
    node->keys[node->count] = UINT64_MAX;
}

/* ---- finding ---- */

/* The next two are binary searches without a branch, since no processor can predict their way. */

static inline uint32_t count_keys_below(const struct pair_node *node, uint64_t key)
{
    size_t at = 0;
#pragma GCC unroll 6
    for (size_t step = (PAIR_NODE_MAX + 1) / 2; step > 0; step /= 2) {
        at += step & -(size_t)(node->keys[at + step - 1] < key);
    }
    return (uint32_t)at;
}

static uint32_t count_pairs_below(const struct pair_node *node, struct pair pair)
{
    size_t at = 0;
#pragma GCC unroll 6
    for (size_t step = (PAIR_NODE_MAX + 1) / 2; step > 0; step /= 2) {
        const uint64_t bound = pair.key + (node->numbers[at + step - 1] < pair.number);
        at += step & -(size_t)(node->keys[at + step - 1] < bound);
    }
    return (uint32_t)at;
}

/* The position of the first pair that is not less than `pair`. Mostly the keys decide, and the
 * numbers, which lie in other cache lines, are not read. */
static inline uint32_t first_not_less(const struct pair_node *node, struct pair pair)
{
    const uint32_t at = count_keys_below(node, pair.key);
    return at < PAIR_NODE_MAX && node->keys[at] == pair.key && node->numbers[at] < pair.number
               ? count_pairs_below(node, pair)
               : at;
}

static inline uint32_t child_for(const struct branch *branch, struct pair pair)
{
    return first_not_less(&branch->node, (struct pair){pair.key, pair.number + 1}) - 1;
}

/* A binary search would wait for one cache line after the other. The branches are few,
 * and mostly stay in the cache. `height` is the child's. */
static inline struct pair_node *enter(const struct branch *branch, uint32_t child, unsigned height)
{
    struct pair_node *node = branch->children[child];
    if (height == 0) {
#pragma GCC unroll 12
        for (size_t at = 0; at < sizeof(*node); at += CACHE_LINE) {
            __builtin_prefetch((const char *)node + at);
        }
    }
    return node;
}

static size_t count_less(const struct pair_tree *tree, uint64_t key)
{
    struct pair_node *node = tree->root;
    size_t count = 0;
    for (unsigned height = tree->height; height > 0; height--) {
        const struct branch *branch = as_branch(node);
        const uint32_t child = child_for(branch, (struct pair){key, 0});
        for (uint32_t i = 0; i < child; i++) {
            count += branch->sizes[i];
        }
        node = enter(branch, child, height - 1);
    }
    return count + first_not_less(node, (struct pair){key, 0});
}

size_t pair_tree_count(const struct pair_tree *tree, struct key_range range)
{
    assert(range.high <= PAIR_KEY_MAX);
    if (tree->root == NULL || range.low > range.high) {
        return 0;
    }
    return count_less(tree, range.high + 1) - count_less(tree, range.low);
}

/* A binary search in each node, for the number of keys below the pair's key plus `more`. All take
 * each step together, so their cache misses overlap, and each loads only the lines it needs. */
static inline void search_together(struct pair_node *const *nodes, const struct pair *pairs,
                                   size_t count, uint64_t more, uint32_t *at)
{
    memset(at, 0, count * sizeof(*at));
    for (uint32_t step = (PAIR_NODE_MAX + 1) / 2; step > 0; step /= 2) {
        for (size_t i = 0; i < count; i++) {
            at[i] += step & -(uint32_t)(nodes[i]->keys[at[i] + step - 1] < pairs[i].key + more);
        }
    }
}

/* Sets nodes[i] to the leaf of each pair. The tree is not empty. */
static void descend_together(const struct pair_tree *tree, const struct pair *pairs, size_t count,
                             struct pair_node **nodes)
{
    assert(count <= PAIR_SEEKS_MAX);
    uint32_t at[PAIR_SEEKS_MAX];
    for (size_t i = 0; i < count; i++) {
        nodes[i] = tree->root;
    }
    for (unsigned height = tree->height; height > 0; height--) {
        search_together(nodes, pairs, count, 1, at);
        for (size_t i = 0; i < count; i++) {
            const struct branch *branch = as_branch(nodes[i]);
            const bool is_tie = branch->node.keys[at[i] - 1] == pairs[i].key;
            const uint32_t child = is_tie ? child_for(branch, pairs[i]) : at[i] - 1;
            __builtin_prefetch(branch);
            __builtin_prefetch(&branch->sizes[child]);
            nodes[i] = branch->children[child];
        }
    }
}

void pair_tree_guess(const struct pair_tree *tree, struct pair *pairs, size_t count)
{
    struct pair_node *leaves[PAIR_SEEKS_MAX];
    uint32_t at[PAIR_SEEKS_MAX];
    descend_together(tree, pairs, count, leaves);
    search_together(leaves, pairs, count, 0, at);
    for (size_t i = 0; i < count; i++) {
        pairs[i] =
            at[i] == PAIR_NODE_MAX ? (struct pair){UINT64_MAX, 0} : pair_at(leaves[i], at[i]);
    }
}

void pair_tree_prefetch(const struct pair_tree *tree, const struct pair *pairs, size_t count)
{
    struct pair_node *leaves[PAIR_SEEKS_MAX];
    if (tree->height < CACHED_HEIGHT) {
        return;
    }
    descend_together(tree, pairs, count, leaves);
    /* Loads, since a processor drops prefetches when so many come at once. */
    for (size_t i = 0; i < count; i++) {
#pragma GCC unroll 12
        for (size_t at = 0; at < sizeof(*leaves[i]); at += CACHE_LINE) {
            (void)((const volatile char *)leaves[i])[at];
        }
    }
}

static void seek(struct pair_cursor *cursor, struct pair pair)
{
    static const struct pair_node no_leaf;
    struct pair_node *node = cursor->tree->root;
    cursor->next_leaf = (struct pair){PAIR_KEY_MAX + 1, 0};
    for (unsigned height = cursor->tree->height; height > 0; height--) {
        const uint32_t child = child_for(as_branch(node), pair);
        if (child + 1 < node->count) {
            cursor->next_leaf = pair_at(node, child + 1);
        }
        node = enter(as_branch(node), child, height - 1);
    }
    cursor->leaf = node == NULL ? &no_leaf : node;
    cursor->at = node == NULL ? 0 : first_not_less(node, pair);
}

void pair_cursor_init(struct pair_cursor *cursor, const struct pair_tree *tree,
                      struct key_range range)
{
    assert(range.high <= PAIR_KEY_MAX);
    cursor->tree = tree;
    cursor->high = range.high;
    seek(cursor, (struct pair){range.low, 0});
}

/* One descent for each leaf costs little, and saves links between the leaves. */
bool pair_cursor_enter_next_leaf(struct pair_cursor *cursor)
{
    if (cursor->next_leaf.key > cursor->high) {
        return false;
    }
    seek(cursor, cursor->next_leaf);
    assert(cursor->at < cursor->leaf->count);
    return true;
}

bool pair_tree_compact(struct pair_tree *tree, struct pair *at, size_t *moved)
{
    const struct pair pair = *at;
    struct pair_node **place = &tree->root;
    bool has_next = false;
    for (unsigned height = tree->height;; height--) {
        *place = counted_compact(&tree->memory, *place, moved);
        if (height == 0) {
            return has_next;
        }
        const uint32_t child = child_for(as_branch(*place), pair);
        if (child + 1 < (*place)->count) {
            *at = pair_at(*place, child + 1);
            has_next = true;
        }
        place = &as_branch(*place)->children[child];
    }
}

/* ---- inserting ---- */

/* Splits a full child, whose items are of that height. False if there is no memory. */
static bool split(struct pair_tree *tree, struct turn turn, unsigned height, uint32_t kept)
{
    struct branch *parent = turn.branch;
    struct pair_node *left = parent->children[turn.child];
    struct pair_node *right = create_node(tree, height);
    if (right == NULL) {
        return false;
    }
    move_tail(right, 0, left, kept, height);
    left->count = kept;
    memset(left->keys + kept, 0xff, right->count * sizeof(uint64_t));
    uint32_t size = 0;
    for (uint32_t i = 0; i < right->count; i++) {
        size += height == 0 ? 1 : as_branch(right)->sizes[i];
    }
    const uint32_t at = turn.child + 1;
    move_tail(&parent->node, at + 1, &parent->node, at, height + 1);
    set_pair(&parent->node, at, pair_at(right, 0));
    parent->children[at] = right;
    parent->sizes[at] = size;
    parent->sizes[turn.child] -= size;
    if (height > 0) {
        set_pair(right, 0, (struct pair){0, 0});
    }
    return true;
}

/* Makes sure that there is a root, and that it has room. False if there is no memory. */
static bool make_root(struct pair_tree *tree)
{
    if (TORC_LIKELY(tree->root != NULL && tree->root->count < PAIR_NODE_MAX)) {
        return true;
    }
    struct pair_node *root = create_node(tree, tree->root == NULL ? 0 : tree->height + 1);
    if (root == NULL) {
        return false;
    }
    if (tree->root != NULL) {
        root->count = 1;
        set_pair(root, 0, (struct pair){0, 0});
        as_branch(root)->children[0] = tree->root;
        as_branch(root)->sizes[0] = tree->count;
        tree->height++;
        assert(tree->height <= HEIGHT_MAX);
    }
    tree->root = root;
    return true;
}

/* Full nodes are split on the way down. Each split leaves a valid tree, so none is ever undone. */
int pair_tree_insert(struct pair_tree *tree, struct pair pair)
{
    assert(pair.key <= PAIR_KEY_MAX);
    if (tree->count == UINT32_MAX || !make_root(tree)) {
        return TORC_ENOMEM;
    }
    uint32_t *sizes[HEIGHT_MAX];
    const unsigned top = tree->height;
    struct pair_node *node = tree->root;
    for (unsigned height = top; height-- > 0;) {
        struct branch *branch = as_branch(node);
        uint32_t child = child_for(branch, pair);
        const struct pair_node *below = enter(branch, child, height);
        if (TORC_UNLIKELY(below->count == PAIR_NODE_MAX)) {
            /* Times and new numbers grow at the end, and then leave full leaves behind. */
            const bool appends = height == 0 && child + 1 == node->count &&
                                 first_not_less(below, pair) == below->count;
            if (!split(tree, (struct turn){branch, child}, height,
                       appends ? PAIR_NODE_MAX - 1 : PAIR_NODE_MAX / 2)) {
                return TORC_ENOMEM;
            }
            child = child_for(branch, pair);
        }
        sizes[height] = &branch->sizes[child];
        node = branch->children[child];
    }
    const uint32_t at = first_not_less(node, pair);
    assert(at == node->count || node->keys[at] != pair.key || node->numbers[at] != pair.number);
    move_tail(node, at + 1, node, at, 0);
    set_pair(node, at, pair);
    for (unsigned height = 0; height < top; height++) {
        ++*sizes[height];
    }
    tree->count++;
    return 0;
}

/* ---- removing ---- */

static void remove_child(struct pair_tree *tree, struct branch *parent, uint32_t at)
{
    destroy_node(tree, parent->children[at]);
    remove_item(&parent->node, at, 1);
    set_pair(&parent->node, 0, (struct pair){0, 0});
}

/* Joins the child `at`, whose items are of that height, to the child before it, if both fit. */
static void join(struct pair_tree *tree, struct branch *parent, uint32_t at, unsigned height)
{
    struct pair_node *left = parent->children[at - 1], *right = parent->children[at];
    /* The parent knows the counts of leaves, which saves a cache miss. */
    if ((height == 0 ? parent->sizes[at - 1] + parent->sizes[at] : left->count + right->count) >
        JOINED_MAX) {
        return;
    }
    if (height > 0) {
        set_pair(right, 0, pair_at(&parent->node, at));
    }
    move_tail(left, left->count, right, 0, height);
    parent->sizes[at - 1] += parent->sizes[at];
    remove_child(tree, parent, at);
}

/* For a child that is less than half full. */
static void shrink(struct pair_tree *tree, struct turn turn, unsigned height)
{
    if (turn.branch->children[turn.child]->count == 0) {
        remove_child(tree, turn.branch, turn.child);
        return;
    }
    if (turn.child + 1 < turn.branch->node.count) {
        join(tree, turn.branch, turn.child + 1, height);
    }
    if (turn.child > 0) {
        join(tree, turn.branch, turn.child, height);
    }
}

static void shrink_root(struct pair_tree *tree)
{
    while (tree->height > 0 && tree->root->count == 1) {
        struct pair_node *child = as_branch(tree->root)->children[0];
        destroy_node(tree, tree->root);
        tree->root = child;
        tree->height--;
    }
    if (tree->root->count == 0) {
        pair_tree_deinit(tree);
    }
}

bool pair_tree_remove(struct pair_tree *tree, struct pair pair)
{
    struct turn path[HEIGHT_MAX];
    const unsigned top = tree->height;
    struct pair_node *node = tree->root;
    if (node == NULL) {
        return false;
    }
    for (unsigned height = top; height-- > 0;) {
        path[height] = (struct turn){as_branch(node), child_for(as_branch(node), pair)};
        node = enter(as_branch(node), path[height].child, height);
    }
    const uint32_t at = first_not_less(node, pair);
    if (at == node->count || node->keys[at] != pair.key || node->numbers[at] != pair.number) {
        return false;
    }
    remove_item(node, at, 0);
    tree->count--;
    for (unsigned height = 0; height < top; height++) {
        path[height].branch->sizes[path[height].child]--;
        if (node->count < PAIR_NODE_MAX / 2) {
            shrink(tree, path[height], height);
        }
        node = &path[height].branch->node;
    }
    if (tree->root->count <= 1) {
        shrink_root(tree);
    }
    return true;
}
