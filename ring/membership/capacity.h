/*
 * Checks that the nodes have enough memory for a ring change. A change does not begin if it would
 * overfill a node with keys that cannot be evicted: too few copies are better than a node that the
 * kernel kills. Pure; used by target_ring.h.
 */
#ifndef TORC_RING_CAPACITY_H
#define TORC_RING_CAPACITY_H

#include "ring/membership/large_slots.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

/* What a node reports about its memory. All zero if the node has not reported yet, or is empty and
 * has no limit. */
struct capacity {
    uint64_t unevictable_bytes; /* in all slots that the node stores */
    uint64_t bytes_max;         /* for keys and values; 0 = no limit */
    bool holds_moved_slots;     /* it needs the memory of moved slots; only a new view frees it */
    bool files_are_needed;      /* its files have moved slots that no newer durable cut covers */

    bool has_sizes;        /* the node has reported, so the next two fields count */
    uint64_t stored_bytes; /* in all slots that the node stores, evictable or not */
    struct large_slots large;

    /* What stored_bytes can grow to before the node evicts, or without a limit before its machine
     * is full. 0 = not reported. See rebuild_room.h. */
    uint64_t room_bytes;
};

/* The lack of memory that keeps a ring change from beginning. */
struct shortage {
    uint64_t ring_tag;   /* names the change: see target_ring.h; 0 = none is held back */
    struct node_id node; /* the node that lacks the most memory */
    uint64_t bytes;      /* how much that node lacks */

    bool has_slot;   /* without its new large slots, the node would lack nothing */
    uint16_t slot;   /* the largest of those */
    struct pin cure; /* with this pin, that slot would fit; owner_count 0 = there is none */
};

struct member_state;

/* True if the ring change in `next`, an unsealed successor of the sealed `view`, may begin.
 * `states` has an entry for each node of `view`. After false, *shortage has the reason, unless an
 * allocation failed. */
bool capacity_allows(const struct view *view, const struct member_state *states,
                     const struct view *next, struct shortage *shortage);

/* True if the voters know of a large slot. `states` has an entry for each node of `view`. */
bool capacity_has_large_slots(const struct view *view, const struct member_state *states);

/* Keys get at least 1/8 of --memory, whatever the overhead. */
#define CAPACITY_KEYS_SHARE_MIN 8
/* The part of its room for keys that a full node leaves unused, so that requests have room. */
#define CAPACITY_GAP_PERCENT 4
/* The part of a flash file that a node fills before it evicts. A primary so evicts before its
 * replicas' files are full, and pages whose keys are evicted in order need no collecting. */
#define CAPACITY_FLASH_PERCENT 85
/* The strings that can move to flash. */
#define FLASH_VALUE_SIZE_MIN 512u
#define FLASH_VALUE_SIZE_MAX (1024u * 1024 + 16) /* with an item's trailer */

#endif
