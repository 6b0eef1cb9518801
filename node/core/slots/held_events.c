#include "node/core/slots/held_events.h"

#include "node/commands/held_messages.h"
#include "node/commands/key_events.h"
#include "node/core/slot.h"
#include "node/core/worker.h"

#include <stdlib.h>

struct held_events {
    struct key_events sink;
    struct buf messages;
};

const struct key_events *held_events_open(const struct worker *worker, struct slot *slot)
{
    if (TORC_LIKELY(worker->events == NULL)) {
        return NULL;
    }
    if (slot->held_events == NULL) {
        slot->held_events = calloc(1, sizeof(*slot->held_events));
    }
    struct held_events *held = slot->held_events;
    if (held == NULL) {
        log_error(&worker->node->log, "out of memory for keyspace events: stopping");
        abort(); /* subscribers would miss events without knowing it */
    }
    held->sink =
        (struct key_events){.classes = worker->events->classes, .messages = &held->messages};
    return &held->sink;
}

bool held_events_exist(const struct slot *slot)
{
    return slot->held_events != NULL && messages_exist(&slot->held_events->messages);
}

void held_events_release(struct worker *worker, struct slot *slot)
{
    if (TORC_UNLIKELY(slot->held_events != NULL)) {
        messages_move(&slot->held_events->messages, 0, &worker->new_events.messages);
        held_events_drop(slot);
    }
}

void held_events_drop(struct slot *slot)
{
    if (TORC_UNLIKELY(slot->held_events != NULL)) {
        buf_deinit(&slot->held_events->messages);
        free(slot->held_events);
        slot->held_events = NULL;
    }
}
