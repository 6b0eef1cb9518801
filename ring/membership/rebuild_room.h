/*
 * Checks that the nodes have room for all keys of a ring change that no operator has asked for.
 * capacity.h is about every change, and counts only the keys that cannot be evicted. Pure; used by
 * rebuild.h.
 */
#ifndef TORC_RING_REBUILD_ROOM_H
#define TORC_RING_REBUILD_ROOM_H

#include "ring/membership/membership.h"

/* Of a node's room. The rest is for errors of the estimate, and for writes during the change. */
#define REBUILD_FILL_PERCENT 90

struct lack {
    struct node_id node; /* that lacks the most */
    uint64_t bytes;      /* 0 = no node lacks any */
};

struct rebuild_room {
    struct lack of_limit;   /* a node with --memory would evict keys */
    struct lack of_machine; /* the kernel might kill a node without --memory */
    bool is_unknown;        /* a node has not reported its room, or an allocation has failed */
};

/* `next` is a successor of the sealed `view` whose target ring is set, and `states` has an entry
 * for each node of `view`. This computes a placement. */
struct rebuild_room rebuild_room_check(const struct view *view, const struct member_state *states,
                                       const struct view *next);
/* True if a node that is up has no --memory, and has reported the room of its machine. */
bool rebuild_room_depends_on_machines(const struct view *view, const struct member_state *states);

#endif
