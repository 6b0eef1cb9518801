/*
 * A node is *silent* if a request of this worker has waited for 0.25 s, and the node has sent
 * nothing meanwhile (bus/window.h). A transaction that needs such a node would wait for it with its
 * other slots locked, so it takes no locks. One thread: the worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_COMMIT_SILENT_NODES_H
#define TORC_NODE_TRANSACTIONS_COMMIT_SILENT_NODES_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* True if a node is silent that the view does not have as down. Ask this first: it is cheap. */
bool silent_nodes_exist(const struct worker *worker, uint64_t now_ms);
/* True if the slot's primary is silent; for a write, also if one of its replicas is. */
bool silent_nodes_hold_up(const struct worker *worker, uint16_t slot, bool writes, uint64_t now_ms);

#endif
