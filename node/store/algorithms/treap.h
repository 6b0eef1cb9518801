/*
 * An ordered set whose items contain their own links, so that one item can be in several sets and
 * no operation allocates. It is a treap: a binary search tree that stays balanced because it is
 * also a heap of random priorities (Seidel, Aragon: Randomized Search Trees, 1996). An item's
 * priority is a hash of its address, which no client can choose. Operations take logarithmic time.
 * A set is the pointer to its root; NULL = empty. Pure.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_TREAP_H
#define TORC_NODE_STORE_ALGORITHMS_TREAP_H

#include <stddef.h>

struct treap_link {
    struct treap_link *left, *right;
};

/* The item of type `type` whose `member` is the link. NULL for a NULL link. */
#define TREAP_ITEM(link, type, member) ((type *)treap_item(link, offsetof(type, member)))
static inline void *treap_item(struct treap_link *link, size_t offset)
{
    return link == NULL ? NULL : (char *)link - offset;
}

/* Compares a key with the key of an item, as memcmp. */
typedef int treap_order(const void *key, struct treap_link *link);

/* Adds an item, whose key must not be in the set. */
void treap_insert(struct treap_link **root, struct treap_link *link, const void *key,
                  treap_order *order);
/* Removes and returns the item with a key, which must be in the set. */
struct treap_link *treap_remove(struct treap_link **root, const void *key, treap_order *order);
/* Removes and returns the first item. The set must not be empty. */
struct treap_link *treap_remove_first(struct treap_link **root);

/* These return NULL if there is no such item. */
struct treap_link *treap_find(struct treap_link *root, const void *key, treap_order *order);
/* The first item whose key is greater. */
struct treap_link *treap_after(struct treap_link *root, const void *key, treap_order *order);
struct treap_link *treap_first(struct treap_link *root);
struct treap_link *treap_last(struct treap_link *root);

#endif
