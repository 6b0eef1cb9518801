/*
 * Keeps this node within --memory: decides by the ledger (core/ledger.h) how much the slots that
 * the node leads may use, and makes room by eviction and compaction.
 */
#ifndef TORC_NODE_MEMORY_MEMORY_H
#define TORC_NODE_MEMORY_MEMORY_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "ring/capacity.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

/* Call this before a write that may need memory. It makes room at this node and at the replicas of
 * the slot. `reserved`: the bytes reserved for a large request, or 0. False: refuse the write. No
 * slot lock may be held. */
bool memory_admit(struct worker *worker, uint16_t slot, const struct bytes *argv, size_t argc,
                  uint64_t reserved) TORC_MUST_USE;
/*
 * Evicts keys by the configured policy until the
 * node is within its limit, or until the client has waited long enough. False: the node is over its
 * limit and nothing may be evicted. No slot lock may be held.
 *
 * --memory is divided between the slots that the node leads and those of which it is a replica, by
 * their numbers. The node evicts when the slots it leads exceed their part. If it compared the sum
 * with --memory, a node full of other nodes' copies would have to drop all of its own keys.
 */
bool memory_make_room(struct worker *worker) TORC_MUST_USE;
/* True while keys and values (led, copied, and waiting to be freed) exceed what --memory leaves for
 * them. Any thread. */
bool memory_is_short(const struct node *node);
/* True if memory is short or nearly so, counting the effects that are arriving. Any thread. */
bool memory_is_tight(const struct node *node);
/* The most that a command over several slots may allocate at once. Any thread. */
size_t memory_allocation_max(const struct node *node);
/* True if a value of that size is too large for the led slots' part of --memory, or would be
 * evicted at once. `may_pass`: the value may be for another node, so ignore that this node may lead
 * fewer slots than others. Any thread. */
bool memory_never_holds(const struct node *node, uint64_t size, bool may_pass);
/* True if the slots that the node leads exceed their part of --memory. Any thread. */
bool memory_is_above(const struct node *node);
/* True if small writes may be accepted although memory_make_room has failed. That is so if the
 * policy evicts, and the shortage is temporary: large requests or replies take the room, or a long
 * command holds the keys. Any thread. */
bool memory_is_only_crowded(const struct node *node);
/* How many bytes of refills the node can take now. UINT64_MAX: it awaits none, or has no limit. Any
 * thread. */
uint64_t memory_credit(const struct node *node);
/* The estimated size of the slots that the node awaits and cannot take. Any thread. */
uint64_t memory_shortage(const struct node *node);
/* This node's capacity, by which the voters plan ring changes. Any thread. */
struct capacity memory_capacity(const struct node *node);
/* Keeps the ledger up to date. Evicts for waiting reservations, and for memory that has grown
 * without a write. Call it at each tick of a worker. */
void memory_tick(struct worker *worker, uint64_t now_ms);
/* True while the worker should tick as often as it can. */
bool memory_needs_haste(const struct worker *worker);
/* Moves some keys of this worker's share of the slots into fuller pages, while compaction is on. */
void memory_compact(struct worker *worker);
/* Makes the store record uses of keys as --eviction needs. Any thread, so that CONFIG SET can do it
 * before it replies. */
void memory_follow_policy(struct node *node);
/* Applies changes of --memory and --eviction. Worker 0, or before it starts. */
void memory_follow_config(struct node *node);

#endif
