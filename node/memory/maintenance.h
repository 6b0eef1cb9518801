/*
 * Deletes expired keys and fields in the background. Eviction (see memory.h) deletes keys through
 * the same functions. Both are decided by the primary alone, and reach the replicas as deletions.
 */
#ifndef TORC_NODE_MEMORY_MAINTENANCE_H
#define TORC_NODE_MEMORY_MAINTENANCE_H

#include "base/attributes.h"
#include "node/config/event_classes.h"

#include <stdbool.h>

struct keyspace;
struct node;
struct object;
struct slot;
struct worker;

/* True if this node may expire or evict keys of the slot. As with any write, it must serve the slot
 * and have a lease. Slot lock held. */
bool maintenance_may_delete(const struct worker *worker, const struct slot *slot) TORC_MUST_USE;
/* Deletes an object of one of the slot's keyspaces, because it has expired (EVENT_EXPIRED) or there
 * is no room for it (EVENT_EVICTED), and tells the replicas. This node must be the
 * primary. Slot lock held. */
void maintenance_delete(struct worker *worker, struct slot *slot, struct keyspace *keys,
                        const struct object *object, enum event_class why);
/* Deletes expired keys in this worker's share of the slots, within a time budget. It visits only
 * the slots that are due: see store/keys/expiry_hints.h. True if the budget ran out, so that there
 * is probably more to delete. */
bool maintenance_sweep(struct worker *worker);
/* True if the worker's last sweep found work, or a key that expires within so many seconds. */
bool maintenance_sweep_is_due(const struct worker *worker, double seconds);
/* Sets the slot's hint of expiry by its keys. Only a primary deletes keys, so other slots get no
 * hint, and this must be called when a slot becomes primary. Slot lock held. */
void maintenance_renew_hint(struct node *node, const struct slot *slot);

#endif
