/*
 * Whether the nodes have the memory for a ring change. A change that would fill a node with keys
 * that it may not evict does not begin: too few copies are better than nodes that the kernel kills.
 * Pure; part of membership.
 */
#ifndef TORC_RING_CAPACITY_H
#define TORC_RING_CAPACITY_H

#include "ring/view.h"

#include <stdbool.h>
#include <stdint.h>

/* What a node reports of its memory. Zeroed = it has not, or is empty and has no limit. */
struct capacity {
    uint64_t unevictable_bytes; /* of all its copies */
    uint64_t bytes_max;         /* for keys and values; 0 = no limit */
    bool holds_moved_slots;     /* it needs their room, and only another view lets it drop them */
    bool files_are_needed;      /* it has given slots away, and no durable cut has passed that */
};

/* Why a ring change does not begin. */
struct shortage {
    uint64_t ring_tag;   /* of that change; 0 = none is held back */
    struct node_id node; /* that lacks the most */
    uint64_t bytes;      /* that it lacks */
};

struct member_state;

/* `next` is an unsealed successor of the sealed `view`, in which a change begins; `states` belong
 * to `view`. False: it must not begin, and *shortage says why, unless memory ran out here. If
 * *shortage names this change already, it stands: the caller clears it when it is old. */
bool capacity_allows(const struct view *view, const struct member_state *states,
                     const struct view *next, struct shortage *shortage);

#endif
