/*
 * Only a primary evicts, so it must learn which keys were read at its replicas. Replicas send them
 * in batches, as the command torc.used. These are hints, and may be lost. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_KEY_USES_H
#define TORC_NODE_REQUESTS_EXECUTE_KEY_USES_H

#include <stdint.h>

struct slot;
struct worker;

/* Adds worker->used_keys, which a call in the slot has filled, to the batch. Slot lock held. */
void key_uses_add(struct worker *worker, const struct slot *slot);
/* Sends the batches. A job of each worker. Also call it when worker->key_uses_due is set, with no
 * slot lock. */
void key_uses_send(struct worker *worker, uint64_t now_ms);
/* Call it after the worker's links are closed. */
void key_uses_destroy(struct worker *worker);

#endif
