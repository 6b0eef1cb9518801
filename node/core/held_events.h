/*
 * The keyspace events (commands/key_events.h) of the transaction over slots that has locked a slot.
 * The primary keeps them with the slot until it knows whether the transaction takes effect. They
 * are not replicated. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_CORE_HELD_EVENTS_H
#define TORC_NODE_CORE_HELD_EVENTS_H

#include <stdbool.h>

struct key_events;
struct slot;
struct worker;

/* Where a step of the transaction adds its events; borrowed until the step ends. NULL: nobody wants
 * any. */
const struct key_events *held_events_open(const struct worker *worker, struct slot *slot);
/* True if there are some. Then the slot must learn the decision, also if it was only read. */
bool held_events_exist(const struct slot *slot);
/* The transaction has taken effect: moves its events to the worker's. Call slot_guard_events before
 * the slot is unlocked. */
void held_events_release(struct worker *worker, struct slot *slot);
/* The transaction was undone, or another node will end it. */
void held_events_drop(struct slot *slot);

#endif
