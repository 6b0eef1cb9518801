/*
 * The keyspace events that do not follow from a command's effects: `new` needs to know which keys
 * were absent before, and `keymiss` must not leave for a call that is deferred and will look again.
 * So while one of these classes is on, handlers are called through here. Slot lock held.
 */
#ifndef TORC_NODE_COMMANDS_KEY_WATCH_H
#define TORC_NODE_COMMANDS_KEY_WATCH_H

#include "node/commands/call.h"

static inline bool key_watch_is_wanted(const struct key_events *events)
{
    return TORC_UNLIKELY(events != NULL) && (events->classes & (EVENT_NEW | EVENT_MISS)) != 0;
}

/* Calls the handler, if key_watch_is_wanted. */
void key_watch_call(struct call *call);
/* Adds what comes before another event of that key: the misses so far, and `new` if the command has
 * created it. */
void key_watch_catch_up(const struct call *call, struct bytes key);

#endif
