/*
 * Gives each item the lowest number that is free, and finds the item by its number. A number is
 * half as large as a pointer, and is the same in every run of a test.
 *
 * It is a radix tree with 64 children in each node. So it never copies an array, and it frees a
 * node as soon as the node's numbers are free. Zeroed = empty. Pure; the owner guards it.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_NUMBERING_H
#define TORC_NODE_INDEX_ENTRIES_NUMBERING_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NUMBERING_BITS 6u /* of a number, for each level */
#define NUMBERING_WIDTH (1u << NUMBERING_BITS)

struct numbering_node {
    uint64_t used; /* a bit for each child: it has an item */
    uint64_t full; /* it has no free number */
    void *children[NUMBERING_WIDTH];
};

struct numbering {
    void *root;
    size_t memory;  /* bytes allocated, without the items */
    unsigned shift; /* bits of a number below those that the root looks at */
};

/* Calls `destroy` for each item, unless it is NULL. */
void numbering_deinit(struct numbering *numbering, void (*destroy)(void *item));
/* 0, or TORC_ENOMEM, also beyond 2^30 items. */
int numbering_add(struct numbering *numbering, void *item, uint32_t *number) TORC_MUST_USE;
void numbering_remove(struct numbering *numbering, uint32_t number); /* which must be in use */
/* Raises *number to the lowest number in use that is not less. False if there is none. */
bool numbering_seek(const struct numbering *numbering, uint32_t *number);

/* NULL if the number is not in use. */
void *numbering_find(const struct numbering *numbering, uint32_t number);

/* Where the item of a number is kept, to read or replace it. The number must be in use. */
static inline void **numbering_place(const struct numbering *numbering, uint32_t number)
{
    struct numbering_node *node = numbering->root;
    for (unsigned shift = numbering->shift; shift > 0; shift -= NUMBERING_BITS) {
        node = node->children[(number >> shift) % NUMBERING_WIDTH];
    }
    return &node->children[number % NUMBERING_WIDTH];
}

#endif
