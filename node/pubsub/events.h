/*
 * Publishes the keyspace events (commands/key_events.h) of core/event_queue.h. No client waits for
 * them, so the node that has made the change publishes them, in the order of the changes.
 *
 * They wait as a reply does: until the replicas have the changes, and while the node has its lease.
 * If that fails they are dropped, because the changes may vanish. One thread: the worker.
 */
#ifndef TORC_NODE_PUBSUB_EVENTS_H
#define TORC_NODE_PUBSUB_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Before the worker sleeps, if events_wait. Worker 0 publishes all that need not wait any more. */
void events_publish(struct worker *worker, uint64_t now_ms);
bool events_wait(const struct worker *worker);
/* True if the worker must not sleep before that. */
bool events_are_new(const struct worker *worker);
/* When the worker ends. */
void events_drop(struct worker *worker);

#endif
