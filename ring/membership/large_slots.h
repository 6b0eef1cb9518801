/*
 * The few largest slots of one node, with their real sizes. A node reports them to the voters, who
 * take its other slots as average. A value; all zero is empty. Pure.
 */
#ifndef TORC_RING_LARGE_SLOTS_H
#define TORC_RING_LARGE_SLOTS_H

#include "base/buf.h"
#include "base/codec.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LARGE_SLOTS_MAX 12 /* more would not fit the datagram of a lease request */
#define LARGE_SLOT_PART                                                                            \
    256 /* a slot is large if it takes at least one part in so many of --memory */

struct large_slot {
    uint16_t slot;
    /* None of its keys may be evicted. That is known only for a key group, and for --eviction none.
     * Nobody counts by slot what a tenant or a volatile policy keeps. */
    bool is_kept;
    uint64_t bytes; /* of memory, that a new copy needs */
};

struct large_slots {
    size_t count;
    struct large_slot items[LARGE_SLOTS_MAX]; /* the largest first; one for a slot at most */
};

/* Adds the slot, if it is among the largest. It must not be in the list yet. */
void large_slots_add(struct large_slots *slots, struct large_slot slot);
/* The same, if the slot is large for a node of that --memory. Without a limit, no slot is. */
void large_slots_offer(struct large_slots *slots, struct large_slot slot, uint64_t memory_limit);
/* Borrowed until the list changes; NULL = the slot is not in it. */
const struct large_slot *large_slots_find(const struct large_slots *slots, uint16_t slot);

/* Appends the encoding; out of memory shows in out->failed. */
void large_slots_write(const struct large_slots *slots, struct buf *out);
/* Malformed input shows in reader->failed. */
void large_slots_read(struct reader *reader, struct large_slots *out);

#endif
