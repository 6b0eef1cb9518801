/*
 * Decides which slots keep a history of their effects, and how long: see
 * replication/copy_catch_up.h. Only large slots do, since a refill of any other costs little.
 * Enters the bytes in the ledger.
 *
 * One for each worker, for the slots whose streams it sends. Only its thread may touch it.
 */
#ifndef TORC_NODE_REPLICAS_HISTORIES_H
#define TORC_NODE_REPLICAS_HISTORIES_H

#include "base/limits.h"
#include "replication/effect_history.h"

#include <stdint.h>

struct node;
struct worker;

/* Place p stands for slot p * worker_count + index. Zeroed = none has a history. */
struct histories {
    uint64_t kept[SLOT_COUNT / 64]; /* places that had one at the last look */
    uint32_t place;                 /* where the search for large slots goes on */
    uint64_t look_at_ms;            /* monotonic clock */
};

/* For a large slot of that size, on the node as it is now. */
struct history_limits histories_limits(const struct node *node, uint64_t slot_bytes);
/* Called at each tick of the worker. No slot lock may be held. */
void histories_tick(struct worker *worker, uint64_t now_ms);

#endif
