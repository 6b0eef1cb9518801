/*
 * Holds back the keyspace notifications (commands/key_events.h) of a transaction over slots until
 * it commits. The primary keeps them in the slot that the transaction has locked. They are not
 * replicated. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_CORE_SLOTS_HELD_EVENTS_H
#define TORC_NODE_CORE_SLOTS_HELD_EVENTS_H

#include <stdbool.h>

struct key_events;
struct slot;
struct worker;

/* Where a step of the transaction adds its events; borrowed until the step ends. NULL: keyspace
 * notifications are off. */
const struct key_events *held_events_open(const struct worker *worker, struct slot *slot);
/* True if the slot holds events. It must then be told the transaction's decision, even if it was
 * only read. */
bool held_events_exist(const struct slot *slot);
/* At the commit: moves the events to the worker's. Call slot_guard_events before the slot is
 * unlocked. */
void held_events_release(struct worker *worker, struct slot *slot);
/* Drops the events, because the transaction was undone or another node will finish it. */
void held_events_drop(struct slot *slot);

#endif
