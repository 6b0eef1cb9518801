/*
 * Publishes keyspace notifications (commands/key_events.h) from core/event_queue.h. No client waits
 * for them, so the node that has made a change publishes its event, in the order of the changes.
 *
 * An event waits as a reply does: until the replicas have the change, and the node has its lease.
 * If that wait fails, the event is dropped, because the change may be lost.
 *
 * So a write may be answered before worker 0 has published its event. Whoever subscribes meanwhile
 * is excluded from the events that the replicas have acknowledged. The subscriber needs the other
 * events, because a read at a replica may not show their changes yet. Any worker may call these
 * functions.
 */
#ifndef TORC_NODE_PUBSUB_EVENTS_H
#define TORC_NODE_PUBSUB_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

/* Call it before the worker sleeps, if events_wait is true. Worker 0 publishes the events that need
 * not wait any longer. */
void events_publish(struct worker *worker, uint64_t now_ms);
bool events_wait(const struct worker *worker);
/* True if the worker must call events_publish before it sleeps. */
bool events_are_new(const struct worker *worker);
/* Call it before a client of this node subscribes. */
void events_exclude_new_subscribers(struct worker *worker);
/* Call it before this node learns of a peer's new subscriptions. receiver_lock held. */
void events_exclude_new_interest(struct worker *worker, uint16_t peer);
/* When the worker ends. */
void events_drop(struct worker *worker);

#endif
