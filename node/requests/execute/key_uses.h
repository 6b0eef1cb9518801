/*
 * Only a primary evicts, so replicas tell it which keys they have read: in batches, as torc.used.
 * These are hints, which may be lost. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_KEY_USES_H
#define TORC_NODE_REQUESTS_EXECUTE_KEY_USES_H

#include <stdint.h>

struct slot;
struct worker;

/* Takes worker->used_keys, which a call in that slot has filled. Slot lock held. */
void key_uses_add(struct worker *worker, const struct slot *slot);
/* At each tick, and when worker->key_uses_due is set. No slot lock may be held. */
void key_uses_send(struct worker *worker);
/* After the worker's links are closed. */
void key_uses_destroy(struct worker *worker);

#endif
