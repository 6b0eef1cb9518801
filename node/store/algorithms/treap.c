#include "node/store/algorithms/treap.h"

#include <assert.h>
#include <stdint.h>

/* The mixing steps of SplitMix64. */
static uint64_t priority(const struct treap_link *link)
{
    uint64_t bits = (uintptr_t)link;
    bits = (bits ^ bits >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    return (bits ^ bits >> 27) * UINT64_C(0x94d049bb133111eb);
}

void treap_insert(struct treap_link **root, struct treap_link *link, const void *key,
                  treap_order *order)
{
    const uint64_t own = priority(link);
    while (*root != NULL && priority(*root) > own) {
        root = order(key, *root) < 0 ? &(*root)->left : &(*root)->right;
    }
    /* The item takes the place of a subtree, which is split into the item's two children. */
    struct treap_link **less = &link->left, **greater = &link->right;
    for (struct treap_link *rest = *root; rest != NULL;) {
        if (order(key, rest) < 0) {
            *greater = rest;
            greater = &rest->left;
            rest = rest->left;
        } else {
            *less = rest;
            less = &rest->right;
            rest = rest->right;
        }
    }
    *less = *greater = NULL;
    *root = link;
}

/* Replaces an item by the merge of its two children. */
static struct treap_link *unlink_at(struct treap_link **place)
{
    struct treap_link *link = *place, *left = link->left, *right = link->right;
    while (left != NULL && right != NULL) {
        if (priority(left) > priority(right)) {
            *place = left;
            place = &left->right;
            left = left->right;
        } else {
            *place = right;
            place = &right->left;
            right = right->left;
        }
    }
    *place = left != NULL ? left : right;
    return link;
}

/* The pointer to the item with a key, or the NULL pointer at which the search ends. */
static struct treap_link **place_of(struct treap_link **root, const void *key, treap_order *order)
{
    int side;
    while (*root != NULL && (side = order(key, *root)) != 0) {
        root = side < 0 ? &(*root)->left : &(*root)->right;
    }
    return root;
}

struct treap_link *treap_remove(struct treap_link **root, const void *key, treap_order *order)
{
    struct treap_link **place = place_of(root, key, order);
    assert(*place != NULL);
    return unlink_at(place);
}

struct treap_link *treap_remove_first(struct treap_link **root)
{
    while ((*root)->left != NULL) {
        root = &(*root)->left;
    }
    return unlink_at(root);
}

struct treap_link *treap_find(struct treap_link *root, const void *key, treap_order *order)
{
    return *place_of(&root, key, order);
}

struct treap_link *treap_after(struct treap_link *root, const void *key, treap_order *order)
{
    struct treap_link *found = NULL;
    while (root != NULL) {
        if (order(key, root) < 0) {
            found = root;
            root = root->left;
        } else {
            root = root->right;
        }
    }
    return found;
}

struct treap_link *treap_first(struct treap_link *root)
{
    while (root != NULL && root->left != NULL) {
        root = root->left;
    }
    return root;
}

struct treap_link *treap_last(struct treap_link *root)
{
    while (root != NULL && root->right != NULL) {
        root = root->right;
    }
    return root;
}
