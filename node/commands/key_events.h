/*
 * Keyspace events: messages about what became of keys, for subscribers of the channels
 * __keyspace@<db>__:<key> and __keyevent@<db>__:<event>. Names of events are Redis's. The events of
 * a command follow from its effects, which every handler records (call_effect).
 */
#ifndef TORC_NODE_COMMANDS_KEY_EVENTS_H
#define TORC_NODE_COMMANDS_KEY_EVENTS_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/config/event_classes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call;
struct command;
struct key_watch;

struct key_events {
    uint32_t classes;     /* that are wanted: enum event_class */
    struct buf *messages; /* where they go: see held_messages.h */
    /* The command whose result is being written back with RESTORE or DEL; events are named after
     * it. NULL: events are named after the command that is executed. */
    const struct command *origin;
    struct key_watch *watch; /* of the command that is executed; may be NULL: see key_watch.h */
};

/* Something has happened to a key of that database. */
void key_event_add(const struct key_events *events, unsigned database, enum event_class class,
                   const char *event, struct bytes key);
/* As key_event_add, for a call whose `events` is not NULL. */
void key_event_of(const struct call *call, enum event_class class, const char *event,
                  struct bytes key);
/* Reports that the command has read a key that does not exist. */
void key_event_miss(const struct call *call, struct bytes key);
/* True if the command's target counts as a new key even if it existed: RENAME, COPY and RESTORE
 * delete the old key first. */
bool key_event_is_always_new(const struct call *call);
/* The command has had this effect. */
void key_event_effect(const struct call *call, size_t argc, const struct bytes *argv);

#endif
