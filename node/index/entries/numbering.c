#include "node/index/entries/numbering.h"

#include "base/error.h"
#include "node/store/allocate.h"

#include <assert.h>

#define SHIFT_MAX 24u /* one more level would need more than 32 bits */

static struct numbering_node *create_node(struct numbering *numbering)
{
    struct numbering_node *node = store_allocate(sizeof(*node));
    if (node != NULL) {
        *node = (struct numbering_node){0};
        numbering->memory += store_allocated_size(node);
    }
    return node;
}

static void destroy_node(struct numbering *numbering, void **place)
{
    numbering->memory -= store_allocated_size(*place);
    store_release(*place);
    *place = NULL;
}

static void destroy_below(struct numbering *numbering, void **place, unsigned shift,
                          void (*destroy)(void *item))
{
    struct numbering_node *node = *place;
    for (uint64_t left = node->used; left != 0; left &= left - 1) {
        void **child = &node->children[__builtin_ctzll(left)];
        if (shift > 0) {
            destroy_below(numbering, child, shift - NUMBERING_BITS, destroy);
        } else if (destroy != NULL) {
            destroy(*child);
        }
    }
    destroy_node(numbering, place);
}

void numbering_deinit(struct numbering *numbering, void (*destroy)(void *item))
{
    if (numbering->root != NULL) {
        destroy_below(numbering, &numbering->root, numbering->shift, destroy);
    }
    assert(numbering->memory == 0);
    *numbering = (struct numbering){0};
}

/* Sets the bits of *number from `shift` down. The node at `place` is absent, or has room. */
static int add_below(struct numbering *numbering, void **place, unsigned shift, void *item,
                     uint32_t *number)
{
    if (*place == NULL && (*place = create_node(numbering)) == NULL) {
        return TORC_ENOMEM;
    }
    struct numbering_node *node = *place;
    const unsigned at = (unsigned)__builtin_ctzll(~node->full);
    if (shift == 0) {
        node->children[at] = item;
    } else if (add_below(numbering, &node->children[at], shift - NUMBERING_BITS, item, number) !=
               0) {
        if (node->used == 0) {
            destroy_node(numbering, place);
        }
        return TORC_ENOMEM;
    }
    node->used |= UINT64_C(1) << at;
    if (shift == 0 || ((struct numbering_node *)node->children[at])->full == UINT64_MAX) {
        node->full |= UINT64_C(1) << at;
    }
    *number |= at << shift;
    return 0;
}

int numbering_add(struct numbering *numbering, void *item, uint32_t *number)
{
    struct numbering_node *root = numbering->root;
    if (root != NULL && root->full == UINT64_MAX) {
        struct numbering_node *above =
            numbering->shift == SHIFT_MAX ? NULL : create_node(numbering);
        if (above == NULL) {
            return TORC_ENOMEM;
        }
        above->used = above->full = 1;
        above->children[0] = root;
        numbering->root = above;
        numbering->shift += NUMBERING_BITS;
    }
    *number = 0;
    return add_below(numbering, &numbering->root, numbering->shift, item, number);
}

static void remove_below(struct numbering *numbering, void **place, unsigned shift, uint32_t number)
{
    struct numbering_node *node = *place;
    const unsigned at = (number >> shift) % NUMBERING_WIDTH;
    const uint64_t bit = UINT64_C(1) << at;
    assert((node->used & bit) != 0);
    if (shift == 0) {
        node->children[at] = NULL;
    } else {
        remove_below(numbering, &node->children[at], shift - NUMBERING_BITS, number);
    }
    node->full &= ~bit;
    if (node->children[at] == NULL) {
        node->used &= ~bit;
    }
    if (node->used == 0) {
        destroy_node(numbering, place);
    }
}

void numbering_remove(struct numbering *numbering, uint32_t number)
{
    remove_below(numbering, &numbering->root, numbering->shift, number);
    if (numbering->root == NULL) {
        numbering->shift = 0;
    }
}

/* `first` is the lowest number that the node can have. */
static bool seek_below(const struct numbering_node *node, unsigned shift, uint32_t first,
                       uint32_t *number)
{
    const uint32_t skipped = *number > first ? (*number - first) >> shift : 0;
    uint64_t left = skipped < NUMBERING_WIDTH ? node->used & UINT64_MAX << skipped : 0;
    for (; left != 0; left &= left - 1) {
        const unsigned at = (unsigned)__builtin_ctzll(left);
        if (shift == 0) {
            *number = first + at;
            return true;
        }
        if (seek_below(node->children[at], shift - NUMBERING_BITS, first + (at << shift), number)) {
            return true;
        }
    }
    return false;
}

bool numbering_seek(const struct numbering *numbering, uint32_t *number)
{
    return numbering->root != NULL && seek_below(numbering->root, numbering->shift, 0, number);
}

void *numbering_find(const struct numbering *numbering, uint32_t number)
{
    void *at = number >> numbering->shift < NUMBERING_WIDTH ? numbering->root : NULL;
    for (int shift = (int)numbering->shift; shift >= 0 && at != NULL;
         shift -= (int)NUMBERING_BITS) {
        at = ((struct numbering_node *)at)->children[(number >> shift) % NUMBERING_WIDTH];
    }
    return at;
}
