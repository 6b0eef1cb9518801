/*
 * The node's part of a compared refill (replication/copy_compare.h): the fingerprints of a slot's
 * keys, and the receiver's merge of the keys that it keeps with those that arrive. The merge's
 * notes count in ACCOUNT_WORK. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_REPLICAS_OLD_KEYS_H
#define TORC_NODE_REPLICAS_OLD_KEYS_H

#include "replication/copy.h"

struct copy_adapter;
struct node;
struct slot;

/* Sets the callbacks for compared refills. Their context is a struct copy_adapter. */
void old_keys_init(struct copy_host *host);

/* The refill has brought that key, a piece of it, or its deletion. */
void old_keys_outdate(struct node *node, struct slot *slot, const struct copy_key *key,
                      uint64_t hash);
/* At the end of a refill: merges the second keyspace into the first. False: no key was kept, and
 * nothing has changed. Without memory the process ends. */
bool old_keys_merge(const struct copy_adapter *adapter, struct slot *slot);
/* Forgets which keys were to be kept. */
void old_keys_forget(struct node *node, struct slot *slot);

#endif
