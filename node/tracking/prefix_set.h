/*
 * The prefixes of BCAST, in sorted order, so that a key is matched in logarithmic time. One prefix
 * may begin with another. Pure.
 */
#ifndef TORC_NODE_TRACKING_PREFIX_SET_H
#define TORC_NODE_TRACKING_PREFIX_SET_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stddef.h>

/* Zeroed = empty. */
struct prefix_set {
    struct bytes *items; /* sorted and distinct; owned, with their bytes */
    size_t count;
};

void prefix_set_deinit(struct prefix_set *set);

/* Sets *out to the prefixes of `before` and copies of `added`, which may have any order. `before`
 * does not change, so other threads may read it meanwhile. But *out owns its bytes afterwards: free
 * only before->items. 0, or TORC_ENOMEM: nothing changed. */
int prefix_set_join(struct prefix_set *out, const struct prefix_set *before,
                    const struct bytes *added, size_t count) TORC_MUST_USE;

/* A prefix of the set that the key begins with, counted from 1; 0 = none. */
size_t prefix_set_find(const struct prefix_set *set, struct bytes key);

/* Two prefixes *overlap* if one begins with the other. Sets *out to the index of the first of
 * `added` that overlaps with another of them, or with one of the set; `count` = none does. 0 or
 * TORC_ENOMEM. */
int prefix_set_find_overlap(const struct prefix_set *set, const struct bytes *added, size_t count,
                            size_t *out) TORC_MUST_USE;

#endif
