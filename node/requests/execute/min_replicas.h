/* A slot takes writes only while enough replicas are in sync (--min-replicas-to-write), and with
 * --persist always only while the disk works. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_MIN_REPLICAS_H
#define TORC_NODE_REQUESTS_EXECUTE_MIN_REPLICAS_H

#include "base/attributes.h"
#include "node/core/node.h"
#include "node/core/slot.h"

#include <stdbool.h>

/* The error for a write that one of the functions below has refused. */
static inline const char *no_replicas_error(const struct node *node)
{
    return atomic_load(&node->disk.refuses_writes)
               ? "MISCONF persist is always, and this node cannot write to its disk: see its log"
               : "NOREPLICAS Not enough good replicas to write.";
}

/* True if a slot that this node leads must refuse writes. Slot lock held. */
static inline bool slot_lacks_replicas(const struct node *node, const struct slot *slot)
{
    const unsigned wanted = atomic_load_explicit(&node->config.min_replicas, memory_order_relaxed);
    unsigned attached = 0;
    for (unsigned i = 0; TORC_UNLIKELY(attached < wanted) && i < slot->copy.member_count; i++) {
        attached += slot->copy.members[i].stage == MEMBER_ATTACHED;
    }
    return attached < wanted ||
           atomic_load_explicit(&node->disk.refuses_writes, memory_order_relaxed);
}

/* True if any slot that this node leads must refuse writes. Skips slots held by a long command. */
bool node_lacks_replicas(struct node *node);

#endif
