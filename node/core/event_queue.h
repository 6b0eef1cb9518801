/*
 * One queue for the keyspace notifications of all threads, in the order of the changes. A thread
 * adds its events while it holds the slot's lock. Only worker 0 publishes them (pubsub/events.h),
 * because messages from different workers could overtake each other on their way to a subscriber.
 */
#ifndef TORC_NODE_CORE_EVENT_QUEUE_H
#define TORC_NODE_CORE_EVENT_QUEUE_H

#include "node/core/answer.h"
#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stddef.h>

/* Zeroed = empty. */
struct event_queue {
    struct spinlock lock;
    struct answer events; /* lock; the events are in events.messages */
    _Atomic size_t size;  /* of the events, in bytes; written under the lock */
};

/* Any thread. Moves thread->new_events to the queue of its node, if there are any. */
void event_queue_add(struct worker *thread);
/* Moves all that is queued into an empty answer. */
void event_queue_take(struct event_queue *queue, struct answer *out);

static inline size_t event_queue_size(const struct event_queue *queue)
{
    return atomic_load_explicit(&queue->size, memory_order_relaxed);
}

#endif
