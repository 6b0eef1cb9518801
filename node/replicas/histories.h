/*
 * Decides which slots keep a history of their effects for partial resynchronization, and how large
 * each history may be: see replication/copy_catch_up.h. Only large slots keep one, since a refill
 * of a small slot costs little. The histories' memory is entered in the ledger.
 *
 * Each worker has one instance, for the slots whose streams it sends. Only that worker may touch
 * it.
 */
#ifndef TORC_NODE_REPLICAS_HISTORIES_H
#define TORC_NODE_REPLICAS_HISTORIES_H

#include "base/limits.h"
#include "replication/effect_history.h"

#include <stdint.h>

struct node;
struct worker;

/* Place p stands for slot p * worker_count + worker index. Zeroed = no slot has a history. */
struct histories {
    uint64_t kept[SLOT_COUNT / 64]; /* places that had a history at the last check */
    uint32_t place;                 /* where the search for large slots goes on */
};

/* The history limits for a large slot of that size, given the node's free memory now. */
struct history_limits histories_limits(const struct node *node, uint64_t slot_bytes);
/* A job of each worker: begins, resizes and ends the histories of its share of the slots. */
void histories_tick(struct worker *worker, uint64_t now_ms);

#endif
