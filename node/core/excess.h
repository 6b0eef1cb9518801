/*
 * Sums over the ledger: by how many bytes the node exceeds a resident size, and whether a large
 * slot still fits. Any thread.
 */
#ifndef TORC_NODE_CORE_EXCESS_H
#define TORC_NODE_CORE_EXCESS_H

#include "node/core/node.h"

/* So much of an excess may be an error of measuring. */
int64_t excess_noise(const struct node *node);

/* What clients' buffers take beyond the memory between MARK_LIMIT and MARK_FULL. Evicting for all
 * of them would let more of them in, for which more would be evicted. */
static inline int64_t excess_of_buffers(const struct node *node)
{
    const uint64_t buffered = atomic_load_explicit(&node->ledger.buffered, memory_order_relaxed);
    if (TORC_LIKELY(buffered == 0)) {
        return 0;
    }
    const uint64_t margin = ledger_mark(node, MARK_FULL) - ledger_mark(node, MARK_LIMIT);
    return buffered > margin ? (int64_t)(buffered - margin) : 0;
}

/* Requests on their way in and replies on their way out. They come and go too quickly for an
 * average. */
int64_t excess_passing(const struct node *node);
/* What primaries are sending of large effects and large slots. */
int64_t excess_arriving(const struct ledger *ledger);
/* By how many bytes those two, and all keys and values, exceed their part of `limit`. */
int64_t excess_of_all(const struct node *node, uint64_t limit);

/* Enters a large slot that is about to arrive in ACCOUNT_REFILLS. False: it does not fit. With
 * `makes_room` the primaries are then asked to evict: see ledger.refused. */
bool excess_reserve_refill(struct node *node, uint64_t size, bool makes_room) TORC_MUST_USE;

#endif
