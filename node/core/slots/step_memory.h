/*
 * Counts in ACCOUNT_STEPS what transactions over slots have in a slot: locks, and effects that are
 * not committed yet. The slot's primary and its replicas do so. Nobody waits for this memory, since
 * a transaction that has locked a slot must go on. Any thread, with the slot's lock.
 */
#ifndef TORC_NODE_CORE_SLOTS_STEP_MEMORY_H
#define TORC_NODE_CORE_SLOTS_STEP_MEMORY_H

struct node;
struct slot;

/* Only so many bytes of a slot are counted. Keys are evicted for the account, but must not be for a
 * script that writes for ever. Beyond this size, each step checks the node's memory instead. */
#define STEP_MEMORY_MAX (16u * 1024)

/* Call it after a transaction has done something in the slot. What ends in another way, such as by
 * a failover, is corrected by the next scan of transactions/commit/settling.h. */
void step_memory_count(struct node *node, struct slot *slot);

#endif
