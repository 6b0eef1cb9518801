/*
 * Produces the two keyspace events that cannot be derived from a command's effects. `new` needs to
 * know which keys were absent before the command. `keymiss` must be held back until the handler
 * ends, because a deferred call will look the key up again. While one of these event classes is on,
 * handlers are called through this module. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_COMMANDS_KEY_WATCH_H
#define TORC_NODE_COMMANDS_KEY_WATCH_H

#include "node/commands/call.h"

static inline bool key_watch_is_wanted(const struct key_events *events)
{
    return TORC_UNLIKELY(events != NULL) && (events->classes & (EVENT_NEW | EVENT_MISS)) != 0;
}

/* Calls `run`, which is the command's handler. Use this only if key_watch_is_wanted. */
void key_watch_call(struct call *call, void (*run)(struct call *call));
/* Call this before adding another event for the key. Adds the misses so far, and `new` if the
 * command has created the key. */
void key_watch_catch_up(const struct call *call, struct bytes key);

#endif
