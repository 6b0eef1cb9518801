/*
 * Ids of pending entries, in order: a B+tree. This is Redis's pending entries list. A group's tree
 * also holds each entry's *details*: consumer, delivery time and count. A consumer's tree holds
 * only ids. Internal to stream_groups.c. The caller holds the slot's lock.
 *
 *      node      firsts   |      | 17-0 | 80-3 |       no id below a child is less than its first
 *                oldest   |  t1  |  t2  |  t3  |       nothing below it was delivered earlier
 *                children |  │   |  │   |  │   |
 *                            ▼      ▼      ▼
 *      leaf      ids      [1-0 2-0 .. ] ⇄ [ .. ] ⇄ [ .. ]    none empty
 *                details  [ .        ]                       of a group's tree alone
 *
 * The only leaf of a small tree grows with it, because most groups have few entries pending. A
 * search for idle entries skips subtrees whose `oldest` time is too recent. That time is only a
 * lower bound, which the search corrects as it goes.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_PENDING_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_PENDING_H

#include "base/attributes.h"
#include "node/store/freeing.h"
#include "node/store/types/stream/stream_id.h"

#include <stdbool.h>

struct compaction;

#define PENDING_LEAF_MAX 62u /* with this a leaf is just below a size that allocators have */
#define PENDING_NODE_MAX 31u /* the same */

#define PENDING_RELEASED UINT32_MAX /* in place of a consumer; the delivery time counts as 0 */

struct pending_details {
    union {
        uint64_t delivered_ms;
        uint64_t release; /* with PENDING_RELEASED: see struct group_pending */
    };
    uint32_t consumer; /* its number in the group */
    uint32_t deliveries;
};

struct pending_leaf {
    uint32_t count, capacity;
    uint64_t oldest_ms; /* nothing in it was delivered earlier */
    struct pending_leaf *previous, *next;
    struct stream_id ids[]; /* room for `capacity`; then as many details, if the tree has them */
};

struct pending_tree {
    void *root;      /* NULL = empty */
    size_t *memory;  /* the owner's sum of the bytes allocated */
    size_t count;    /* ids */
    unsigned height; /* levels of nodes above the leaves */
    bool has_details;
};

/* A position among the ids. Borrowed until the tree changes. */
struct pending_place {
    const struct pending_leaf *leaf; /* NULL = after the last id */
    uint32_t index;
};

void pending_tree_init(struct pending_tree *tree, bool has_details, size_t *memory);
/* Frees all that the tree holds, in steps: see freeing.h. `*memory` stays as it was. */
bool pending_tree_free_some(struct pending_tree *tree, struct freeing *freeing);

/* Moves the leaf for that id, and the nodes above it, out of sparse pages. Returns the leaf. The
 * tree must not be empty. */
const struct pending_leaf *pending_tree_compact(struct pending_tree *tree, struct stream_id id,
                                                struct compaction *compaction);

/* Finds an id, or adds it. *added says which. `delivered_ms` is the time of this delivery. *out is
 * where its details are, which the caller writes. Borrowed until the tree changes. `out` may be
 * NULL. 0 or TORC_ENOMEM (the ids are as before). */
int pending_tree_put(struct pending_tree *tree, struct stream_id id, uint64_t delivered_ms,
                     bool *added, struct pending_details **out) TORC_MUST_USE;
/* False if the id is absent. *out gets its details; NULL: they are not wanted, or there are none.
 */
bool pending_tree_remove(struct pending_tree *tree, struct stream_id id,
                         struct pending_details *out);
/* The details of an id, or NULL if it is absent. Only of a tree that has details. */
struct pending_details *pending_tree_find(const struct pending_tree *tree, struct stream_id id);

/* The first id that is not less than this one. */
struct pending_place pending_tree_seek(const struct pending_tree *tree, struct stream_id id);
/* As pending_tree_seek, but may skip ids that were delivered after `latest_ms`. The caller must
 * still check the time of the id found. `details` is the group's tree, which may be `tree`
 * itself. */
struct pending_place pending_tree_seek_idle(const struct pending_tree *tree,
                                            const struct pending_tree *details, struct stream_id id,
                                            uint64_t latest_ms);
void pending_place_next(struct pending_place *place);
/* The greatest id; there must be one. */
struct stream_id pending_tree_last(const struct pending_tree *tree);
const struct pending_details *pending_place_details(struct pending_place place);
/* As pending_tree_find, for ids that exist and are looked up in ascending order. *near remembers
 * the previous position; zero it before the first call. */
const struct pending_details *pending_tree_find_next(const struct pending_tree *tree,
                                                     struct stream_id id,
                                                     struct pending_place *near);

#endif
