/*
 * Calculations on the ledger (ledger.h): by how many bytes the node exceeds a given memory limit,
 * and whether a large slot still fits. Any thread.
 */
#ifndef TORC_NODE_CORE_EXCESS_H
#define TORC_NODE_CORE_EXCESS_H

#include "node/core/node.h"

/* An excess of up to this many bytes may be measuring error. */
int64_t excess_noise(const struct node *node);

/* The bytes of clients' input buffers that do not fit between MARK_LIMIT and MARK_FULL. Keys are
 * evicted only for these. Evicting for all buffers would admit more buffers, and so evict ever
 * more. */
static inline int64_t excess_of_buffers(const struct node *node)
{
    const uint64_t buffered = atomic_load_explicit(&node->ledger.buffered, memory_order_relaxed);
    if (TORC_LIKELY(buffered == 0)) {
        return 0;
    }
    const uint64_t margin = ledger_mark(node, MARK_FULL) - ledger_mark(node, MARK_LIMIT);
    return buffered > margin ? (int64_t)(buffered - margin) : 0;
}

/* Bytes of incoming requests and outgoing replies. They change too quickly to be averaged. */
int64_t excess_passing(const struct node *node);
/* Bytes of the large effects and large slots that primaries are sending to this node. */
int64_t excess_arriving(const struct ledger *ledger);
/* By how many bytes the data, excess_passing and excess_arriving together exceed what the overhead
 * leaves of `limit`. */
int64_t excess_of_all(const struct node *node, uint64_t limit);

/* Reserves memory in ACCOUNT_REFILLS for a large slot that is about to arrive. False: the slot does
 * not fit. With `makes_room` the primaries are then asked to evict: see ledger.refused. */
bool excess_reserve_refill(struct node *node, uint64_t size, bool makes_room) TORC_MUST_USE;

#endif
