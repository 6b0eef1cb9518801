/*
 * Keeps this node within --memory: decides how much of it the slots that the node leads may use,
 * and makes room by eviction and compaction.
 */
#ifndef TORC_NODE_MEMORY_MEMORY_H
#define TORC_NODE_MEMORY_MEMORY_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct worker;

/*
 * Call this before a write that may need memory. It evicts keys by the configured policy until the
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
/* The same if they nearly do, with the effects that are arriving. Any thread. */
bool memory_is_tight(const struct node *node);
/* How much of `bytes` is for the slots that the node leads. Any thread. */
uint64_t memory_led_part(const struct node *node, uint64_t bytes);
/* The most that one command may allocate at once: this much of that part of --memory. Any thread.
 */
#define MEMORY_SINGLE_PERCENT 80
size_t memory_allocation_max(const struct node *node);
/* True if a value of that size would exceed that part even alone, and be evicted at once. Any
 * thread. */
bool memory_never_holds(const struct node *node, uint64_t size);
/* True if the slots that the node leads exceed their part of --memory. Any thread. */
bool memory_is_above(const struct node *node);
/* True if they would not with a value of `size` bytes more, were it not for what passes through the
 * node. Any thread. */
bool memory_would_hold(const struct node *node, uint64_t size);
/* True if small writes need not be refused although memory_make_room fails: the policy evicts, but
 * for the moment large requests or replies take the room, or a long command holds the keys. Any
 * thread. */
bool memory_is_only_crowded(const struct node *node);
/* Does what memory_make_room does without a write, because the room for keys and values may shrink
 * by itself. Call it often. */
void memory_keep_within(struct worker *worker);
/* Call this for a new view. If the part of --memory for led slots has grown, the change holds at
 * once, so that writes to new slots are not refused. If it has shrunk, it changes at the next
 * memory_take_stock. `moving`: a ring change is under way. */
void memory_slots_assigned(struct node *node, size_t led_slots, size_t copied_slots, bool moving);
/* Measures the size of the slots that the node leads. Call it every tenth of a second while there
 * is a limit. */
void memory_take_stock(struct node *node);
/*
 * Measures how much memory the process uses beyond keys and values, so that --memory holds for the
 * whole process. Starts compaction when too much of the allocator's pages is unused. Call it every
 * tenth of a second. Worker 0.
 */
void memory_watch(struct node *node);
/* Moves some keys of this worker's share of the slots into fuller pages, while compaction is on. */
void memory_compact(struct worker *worker);
/* Applies changes of --memory and --eviction. Cheap (a few loads): call it often. */
void memory_follow_config(struct node *node);

#endif
