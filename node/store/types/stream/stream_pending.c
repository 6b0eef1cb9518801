#include "node/store/types/stream/stream_pending.h"

#include "base/error.h"
#include "node/store/table/compaction.h"

#include <assert.h>
#include <string.h>

#define HEIGHT_MAX 16u
#define LEAF_FIRST 2u /* ids that the first leaf has room for */
/* A leaf or node with so little in it is joined with a neighbour, if both fill less than a whole
 * one by a quarter. */
#define LEAF_SPARSE (PENDING_LEAF_MAX / 4)
#define LEAF_JOINED_MAX (PENDING_LEAF_MAX * 3 / 4)
#define NODE_SPARSE (PENDING_NODE_MAX / 4)
#define NODE_JOINED_MAX (PENDING_NODE_MAX * 3 / 4)

struct pending_node {
    uint32_t length;
    struct stream_id firsts[PENDING_NODE_MAX]; /* that of the first child is not set */
    uint64_t oldest_ms[PENDING_NODE_MAX];      /* nothing below was delivered earlier */
    void *children[PENDING_NODE_MAX];          /* leaves, or nodes */
};

static_assert(sizeof(struct pending_node) <= 1024, "a size that allocators have");
static_assert(sizeof(struct pending_leaf) + PENDING_LEAF_MAX * 32 <= 2048, "the same");

/* The way from the root to a leaf: at each node the child that was taken. */
struct path {
    struct pending_node *nodes[HEIGHT_MAX]; /* the root comes first */
    uint32_t indexes[HEIGHT_MAX];
};

void pending_tree_init(struct pending_tree *tree, bool has_details, size_t *memory)
{
    *tree = (struct pending_tree){.memory = memory, .has_details = has_details};
}

static void *allocate(struct pending_tree *tree, size_t size)
{
    void *block = store_allocate(size);
    *tree->memory += store_allocated_size(block);
    return block;
}

static void release(struct pending_tree *tree, void *block)
{
    *tree->memory -= store_allocated_size(block);
    store_release(block);
}

static struct pending_details *leaf_details(const struct pending_leaf *leaf)
{
    return (struct pending_details *)(void *)(leaf->ids + leaf->capacity);
}

static struct pending_leaf *leaf_create(struct pending_tree *tree, uint32_t capacity)
{
    size_t each =
        sizeof(struct stream_id) + (tree->has_details ? sizeof(struct pending_details) : 0);
    struct pending_leaf *leaf = allocate(tree, sizeof(*leaf) + capacity * each);
    if (leaf != NULL) {
        *leaf = (struct pending_leaf){.capacity = capacity, .oldest_ms = UINT64_MAX};
    }
    return leaf;
}

/* ---- freeing ---- */

/* Frees the last leaf, and what is above it alone. */
static void free_last_leaf(struct pending_tree *tree, struct freeing *freeing)
{
    struct pending_node *above[HEIGHT_MAX];
    void *below = tree->root;
    for (unsigned level = 0; level < tree->height; level++) {
        above[level] = below;
        below = above[level]->children[above[level]->length - 1];
    }
    freeing_release(freeing, below);
    for (unsigned level = tree->height; level > 0; level--) {
        if (--above[level - 1]->length > 0) {
            return;
        }
        freeing_release(freeing, above[level - 1]);
    }
    tree->root = NULL;
}

bool pending_tree_free_some(struct pending_tree *tree, struct freeing *freeing)
{
    while (tree->root != NULL && freeing->budget > 0) {
        free_last_leaf(tree, freeing);
    }
    return tree->root != NULL;
}

/* ---- finding ---- */

/* How many of the ids are less. */
static uint32_t ids_before(const struct stream_id *ids, uint32_t count, struct stream_id id)
{
    uint32_t low = 0;
    uint32_t high = count;
    /* New entries go to the end, and the oldest are acknowledged first. */
    if (count == 0 || stream_id_compare(ids[0], id) >= 0) {
        return 0;
    }
    if (stream_id_compare(ids[count - 1], id) < 0) {
        return count;
    }
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (stream_id_compare(ids[middle], id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The child in which an id is, if it is below the node. */
static uint32_t child_of(const struct pending_node *node, struct stream_id id)
{
    uint32_t before = ids_before(node->firsts + 1, node->length - 1, id);
    bool begins = before + 1 < node->length && stream_id_compare(node->firsts[before + 1], id) == 0;
    return before + (begins ? 1 : 0);
}

static struct pending_leaf *find_leaf(const struct pending_tree *tree, struct stream_id id,
                                      struct path *path)
{
    void *at = tree->root;
    for (unsigned depth = 0; depth < tree->height; depth++) {
        struct pending_node *node = at;
        uint32_t child = child_of(node, id);
        path->nodes[depth] = node;
        path->indexes[depth] = child;
        at = node->children[child];
    }
    return at;
}

static bool leaf_has(const struct pending_leaf *leaf, uint32_t index, struct stream_id id)
{
    return leaf != NULL && index < leaf->count && stream_id_compare(leaf->ids[index], id) == 0;
}

struct pending_place pending_tree_seek(const struct pending_tree *tree, struct stream_id id)
{
    struct path path;
    const struct pending_leaf *leaf = find_leaf(tree, id, &path);
    if (leaf == NULL) {
        return (struct pending_place){NULL, 0};
    }
    uint32_t index = ids_before(leaf->ids, leaf->count, id);
    return index < leaf->count ? (struct pending_place){leaf, index}
                               : (struct pending_place){leaf->next, 0};
}

void pending_place_next(struct pending_place *place)
{
    if (++place->index == place->leaf->count) {
        *place = (struct pending_place){place->leaf->next, 0};
    }
}

struct stream_id pending_tree_last(const struct pending_tree *tree)
{
    const void *at = tree->root;
    for (unsigned level = tree->height; level > 0; level--) {
        const struct pending_node *node = at;
        at = node->children[node->length - 1];
    }
    const struct pending_leaf *leaf = at;
    return leaf->ids[leaf->count - 1];
}

const struct pending_details *pending_place_details(struct pending_place place)
{
    return leaf_details(place.leaf) + place.index;
}

const struct pending_details *pending_tree_find_next(const struct pending_tree *tree,
                                                     struct stream_id id,
                                                     struct pending_place *near)
{
    const struct pending_leaf *leaf = near->leaf;
    if (leaf == NULL || stream_id_compare(leaf->ids[leaf->count - 1], id) < 0) {
        *near = pending_tree_seek(tree, id);
    } else {
        near->index += ids_before(leaf->ids + near->index, leaf->count - near->index, id);
    }
    return pending_place_details(*near);
}

struct pending_details *pending_tree_find(const struct pending_tree *tree, struct stream_id id)
{
    struct pending_place place = pending_tree_seek(tree, id);
    return leaf_has(place.leaf, place.index, id) ? leaf_details(place.leaf) + place.index : NULL;
}

/* ---- compaction ---- */

const struct pending_leaf *pending_tree_compact(struct pending_tree *tree, struct stream_id id,
                                                struct compaction *compaction)
{
    assert(tree->root != NULL);
    void **link = &tree->root;
    for (unsigned depth = 0; depth < tree->height; depth++) {
        struct pending_node *node = compaction_move_if_sparse(compaction, *link);
        *link = node;
        link = &node->children[child_of(node, id)];
    }
    struct pending_leaf *leaf = *link;
    if (compaction_is_sparse(compaction, leaf)) {
        leaf = compaction_move(compaction, leaf);
        *link = leaf;
        if (leaf->previous != NULL) {
            leaf->previous->next = leaf;
        }
        if (leaf->next != NULL) {
            leaf->next->previous = leaf;
        }
    }
    return leaf;
}

/* ---- finding what was delivered long ago ---- */

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t node_oldest(const struct pending_node *node)
{
    uint64_t oldest_ms = UINT64_MAX;
    for (uint32_t i = 0; i < node->length; i++) {
        oldest_ms = earlier(oldest_ms, node->oldest_ms[i]);
    }
    return oldest_ms;
}

static uint64_t block_oldest(const void *block, unsigned height)
{
    return height == 0 ? ((const struct pending_leaf *)block)->oldest_ms : node_oldest(block);
}

struct idle_search {
    const struct pending_tree *details;
    bool has_own; /* the leaves have them */
    struct stream_id first;
    uint64_t latest_ms;
};

static bool is_idle_leaf(const struct idle_search *search, struct pending_leaf *leaf)
{
    const struct pending_details *own = search->has_own ? leaf_details(leaf) : NULL;
    struct pending_place near = {0};
    uint64_t oldest_ms = UINT64_MAX;
    for (uint32_t i = 0; i < leaf->count; i++) {
        const struct pending_details *details =
            own != NULL ? own + i : pending_tree_find_next(search->details, leaf->ids[i], &near);
        oldest_ms =
            details->consumer == PENDING_RELEASED ? 0 : earlier(oldest_ms, details->delivered_ms);
    }
    leaf->oldest_ms = oldest_ms;
    return oldest_ms <= search->latest_ms &&
           stream_id_compare(leaf->ids[leaf->count - 1], search->first) >= 0;
}

/* NULL: there is none below, and *oldest_ms is noted anew. */
static const struct pending_leaf *find_idle_leaf(const struct idle_search *search, void *below,
                                                 unsigned height, uint64_t *oldest_ms)
{
    if (height == 0) {
        struct pending_leaf *leaf = below;
        const bool found = is_idle_leaf(search, leaf);
        *oldest_ms = leaf->oldest_ms;
        return found ? leaf : NULL;
    }
    struct pending_node *node = below;
    for (uint32_t i = child_of(node, search->first); i < node->length; i++) {
        const struct pending_leaf *leaf =
            node->oldest_ms[i] > search->latest_ms
                ? NULL
                : find_idle_leaf(search, node->children[i], height - 1, &node->oldest_ms[i]);
        if (leaf != NULL) {
            return leaf;
        }
    }
    *oldest_ms = node_oldest(node);
    return NULL;
}

struct pending_place pending_tree_seek_idle(const struct pending_tree *tree,
                                            const struct pending_tree *details, struct stream_id id,
                                            uint64_t latest_ms)
{
    const struct idle_search search = {
        .details = details, .has_own = tree->has_details, .first = id, .latest_ms = latest_ms};
    uint64_t oldest_ms;
    const struct pending_leaf *leaf =
        tree->root == NULL ? NULL : find_idle_leaf(&search, tree->root, tree->height, &oldest_ms);
    return (struct pending_place){leaf, leaf == NULL ? 0 : ids_before(leaf->ids, leaf->count, id)};
}

/* ---- adding ---- */

/* Moves what a leaf holds from one index on to another leaf, behind what that holds. */
static void leaf_move(const struct pending_tree *tree, struct pending_leaf *from, uint32_t first,
                      struct pending_leaf *to)
{
    uint32_t count = from->count - first;
    memcpy(to->ids + to->count, from->ids + first, count * sizeof(*to->ids));
    if (tree->has_details) {
        memcpy(leaf_details(to) + to->count, leaf_details(from) + first,
               count * sizeof(struct pending_details));
    }
    to->count += count;
    to->oldest_ms = earlier(to->oldest_ms, from->oldest_ms);
    from->count = first;
}

/* Opens a gap of one, or closes it. */
static void leaf_shift(const struct pending_tree *tree, struct pending_leaf *leaf, uint32_t from,
                       uint32_t to)
{
    uint32_t count = leaf->count - from;
    memmove(leaf->ids + to, leaf->ids + from, count * sizeof(*leaf->ids));
    if (tree->has_details) {
        struct pending_details *details = leaf_details(leaf);
        memmove(details + to, details + from, count * sizeof(*details));
    }
    leaf->count = to + count;
}

static void node_shift(struct pending_node *node, uint32_t from, uint32_t to)
{
    uint32_t count = node->length - from;
    memmove(node->firsts + to, node->firsts + from, count * sizeof(*node->firsts));
    memmove(node->oldest_ms + to, node->oldest_ms + from, count * sizeof(*node->oldest_ms));
    memmove(node->children + to, node->children + from, count * sizeof(*node->children));
    node->length = to + count;
}

static void node_move(struct pending_node *from, uint32_t first, struct pending_node *to)
{
    uint32_t count = from->length - first;
    memcpy(to->firsts + to->length, from->firsts + first, count * sizeof(*to->firsts));
    memcpy(to->oldest_ms + to->length, from->oldest_ms + first, count * sizeof(*to->oldest_ms));
    memcpy(to->children + to->length, from->children + first, count * sizeof(*to->children));
    to->length += count;
    from->length = first;
}

static struct pending_leaf *leaf_split(struct pending_tree *tree, struct pending_leaf *leaf,
                                       bool append, struct stream_id *first)
{
    struct pending_leaf *right = leaf_create(tree, PENDING_LEAF_MAX);
    if (right != NULL) {
        leaf_move(tree, leaf, append ? leaf->count - 1 : leaf->count / 2, right);
        right->previous = leaf;
        right->next = leaf->next;
        if (right->next != NULL) {
            right->next->previous = right;
        }
        leaf->next = right;
        *first = right->ids[0];
    }
    return right;
}

static struct pending_node *node_split(struct pending_tree *tree, struct pending_node *node,
                                       bool append, struct stream_id *first)
{
    struct pending_node *right = allocate(tree, sizeof(*right));
    if (right != NULL) {
        right->length = 0;
        node_move(node, append ? node->length - 1 : node->length / 2, right);
        *first = right->firsts[0];
    }
    return right;
}

/* Splits a child if it is full. What only grows at its end leaves full blocks behind. */
static int split_child(struct pending_tree *tree, struct pending_node *node, uint32_t at,
                       unsigned height, bool append)
{
    void *child = node->children[at];
    bool full = height == 0 ? ((struct pending_leaf *)child)->count == PENDING_LEAF_MAX
                            : ((struct pending_node *)child)->length == PENDING_NODE_MAX;
    if (!full) {
        return 0;
    }
    struct stream_id first;
    void *right = height == 0 ? (void *)leaf_split(tree, child, append, &first)
                              : (void *)node_split(tree, child, append, &first);
    if (right == NULL) {
        return TORC_ENOMEM;
    }
    node_shift(node, at + 1, at + 2);
    node->firsts[at + 1] = first;
    node->oldest_ms[at + 1] = block_oldest(right, height);
    node->children[at + 1] = right;
    return 0;
}

/* The only leaf: a larger one takes its place. */
static int grow_leaf(struct pending_tree *tree)
{
    struct pending_leaf *leaf = tree->root;
    struct pending_leaf *larger =
        leaf_create(tree, leaf == NULL ? LEAF_FIRST : 2 * leaf->capacity + 2);
    if (larger == NULL) {
        return TORC_ENOMEM;
    }
    if (leaf != NULL) {
        leaf_move(tree, leaf, 0, larger);
        release(tree, leaf);
    }
    tree->root = larger;
    return 0;
}

/* Makes room in the leaf where the id belongs, splitting what is full from the root down. */
static int make_room(struct pending_tree *tree, struct stream_id id, bool append)
{
    const struct pending_leaf *only = tree->height == 0 ? tree->root : NULL;
    if (tree->height == 0 && (only == NULL || only->capacity < PENDING_LEAF_MAX)) {
        return grow_leaf(tree);
    }
    struct pending_node *root = tree->root;
    if (tree->height == 0 || root->length == PENDING_NODE_MAX) {
        root = allocate(tree, sizeof(*root));
        if (root == NULL) {
            return TORC_ENOMEM;
        }
        root->length = 1;
        root->firsts[0] = STREAM_ID_MIN;
        root->oldest_ms[0] = block_oldest(tree->root, tree->height);
        root->children[0] = tree->root;
        tree->root = root;
        tree->height++;
        assert(tree->height < HEIGHT_MAX);
    }
    int result = 0;
    for (unsigned height = tree->height; height > 0 && result == 0; height--) {
        result = split_child(tree, root, child_of(root, id), height - 1, append);
        root = root->children[child_of(root, id)];
    }
    return result;
}

static void note_delivery(const struct pending_tree *tree, const struct path *path,
                          struct pending_leaf *leaf, uint64_t delivered_ms)
{
    for (unsigned depth = 0; depth < tree->height; depth++) {
        uint64_t *oldest_ms = &path->nodes[depth]->oldest_ms[path->indexes[depth]];
        *oldest_ms = earlier(*oldest_ms, delivered_ms);
    }
    leaf->oldest_ms = earlier(leaf->oldest_ms, delivered_ms);
}

int pending_tree_put(struct pending_tree *tree, struct stream_id id, uint64_t delivered_ms,
                     bool *added, struct pending_details **out)
{
    struct path path;
    struct pending_leaf *leaf = find_leaf(tree, id, &path);
    uint32_t at = leaf == NULL ? 0 : ids_before(leaf->ids, leaf->count, id);
    *added = !leaf_has(leaf, at, id);
    if (*added) {
        if (leaf == NULL || leaf->count == leaf->capacity) {
            bool append = leaf != NULL && leaf->next == NULL && at == leaf->count;
            int result = make_room(tree, id, append);
            if (result != 0) {
                return result;
            }
            leaf = find_leaf(tree, id, &path);
            at = ids_before(leaf->ids, leaf->count, id);
        }
        leaf_shift(tree, leaf, at, at + 1);
        leaf->ids[at] = id;
        tree->count++;
    }
    note_delivery(tree, &path, leaf, delivered_ms);
    if (out != NULL) {
        *out = leaf_details(leaf) + at;
    }
    return 0;
}

/* ---- removing ---- */

static void leaf_unlink(struct pending_leaf *leaf)
{
    if (leaf->previous != NULL) {
        leaf->previous->next = leaf->next;
    }
    if (leaf->next != NULL) {
        leaf->next->previous = leaf->previous;
    }
}

/* Joins a child and the next one, if they hold little enough. `height` is theirs. */
static bool join(struct pending_tree *tree, struct pending_node *node, uint32_t left,
                 unsigned height)
{
    void *right = node->children[left + 1];
    if (height == 0) {
        struct pending_leaf *to = node->children[left];
        struct pending_leaf *from = right;
        if (to->count + from->count > LEAF_JOINED_MAX) {
            return false;
        }
        leaf_move(tree, from, 0, to);
        leaf_unlink(from);
    } else {
        struct pending_node *to = node->children[left];
        struct pending_node *from = right;
        if (to->length + from->length > NODE_JOINED_MAX) {
            return false;
        }
        from->firsts[0] = node->firsts[left + 1];
        node_move(from, 0, to);
    }
    node->oldest_ms[left] = earlier(node->oldest_ms[left], node->oldest_ms[left + 1]);
    node_shift(node, left + 2, left + 1);
    release(tree, right);
    return true;
}

/* Brings a node in line with its child, which has lost something. True if the node has as well. */
static bool settle_child(struct pending_tree *tree, struct pending_node *node, uint32_t at,
                         unsigned height)
{
    void *child = node->children[at];
    uint32_t left = height == 0 ? ((struct pending_leaf *)child)->count
                                : ((struct pending_node *)child)->length;
    if (left == 0) {
        if (height == 0) {
            leaf_unlink(child);
        }
        release(tree, child);
        node_shift(node, at + 1, at);
        return true;
    }
    if (left > (height == 0 ? LEAF_SPARSE : NODE_SPARSE)) {
        return false;
    }
    return (at + 1 < node->length && join(tree, node, at, height)) ||
           (at > 0 && join(tree, node, at - 1, height));
}

/* A root with one child, or with none, is not needed. */
static void lower_root(struct pending_tree *tree)
{
    while (tree->height > 0 && ((struct pending_node *)tree->root)->length <= 1) {
        struct pending_node *root = tree->root;
        tree->root = root->length == 0 ? NULL : root->children[0];
        tree->height = root->length == 0 ? 0 : tree->height - 1;
        release(tree, root);
    }
    if (tree->height == 0 && tree->root != NULL &&
        ((struct pending_leaf *)tree->root)->count == 0) {
        release(tree, tree->root);
        tree->root = NULL;
    }
}

bool pending_tree_remove(struct pending_tree *tree, struct stream_id id,
                         struct pending_details *out)
{
    struct path path;
    struct pending_leaf *leaf = find_leaf(tree, id, &path);
    uint32_t at = leaf == NULL ? 0 : ids_before(leaf->ids, leaf->count, id);
    if (!leaf_has(leaf, at, id)) {
        return false;
    }
    if (out != NULL) {
        *out = leaf_details(leaf)[at];
    }
    leaf_shift(tree, leaf, at + 1, at);
    tree->count--;
    bool changed = true;
    for (unsigned depth = tree->height; depth > 0 && changed; depth--) {
        changed = settle_child(tree, path.nodes[depth - 1], path.indexes[depth - 1],
                               tree->height - depth);
    }
    if (changed) {
        lower_root(tree);
    }
    return true;
}
