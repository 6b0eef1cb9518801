/*
 * Deletes expired keys and fields in the background. Eviction (see memory.h) deletes keys through
 * the same functions. Both are decided by the primary alone, and reach the replicas as deletions.
 */
#ifndef TORC_NODE_MEMORY_MAINTENANCE_H
#define TORC_NODE_MEMORY_MAINTENANCE_H

#include "base/attributes.h"
#include "node/config/event_classes.h"
#include "node/core/worker.h"

#include <stdbool.h>
#include <stdint.h>

struct keyspace;
struct node;
struct object;
struct slot;

/* True if this node may expire or evict keys of the slot. As with any write, it must serve the slot
 * and have a lease. Slot lock held. */
bool maintenance_may_delete(const struct worker *worker, const struct slot *slot) TORC_MUST_USE;
/* Deletes an object of one of the slot's keyspaces, because it has expired (EVENT_EXPIRED) or there
 * is no room for it (EVENT_EVICTED), and tells the replicas. This node must be the
 * primary. Slot lock held. */
void maintenance_delete(struct worker *worker, struct slot *slot, struct keyspace *keys,
                        const struct object *object, enum event_class why);
/* Deletes expired keys in this worker's share of the slots, until the deadline. It visits only the
 * slots that are due: see store/keys/expiry_hints.h. True if it had to pause, so that there is
 * probably more to delete. */
bool maintenance_sweep(struct worker *worker, uint64_t deadline_us);
/* True if the worker's last sweep found work, or a key that expires within that time. */
static inline bool maintenance_sweep_is_due(const struct worker *worker, uint64_t within_ms)
{
    return worker->sweep_due_ms <= worker->now_wall_ms + within_ms;
}
/* Sets the slot's hint of expiry by its keys. Only a primary deletes keys, so other slots get no
 * hint, and this must be called when a slot becomes primary. Slot lock held. */
void maintenance_renew_hint(struct node *node, const struct slot *slot);

#endif
