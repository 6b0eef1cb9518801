/*
 * Merges the events of all nodes (base/log.h) into one list, and shows it. Pure.
 *
 * All nodes report what a view has changed, but a node that has missed views learns of it late. So
 * two reports are of one event if their texts are equal, and their ranges of epochs overlap. The
 * earliest report counts.
 */
#ifndef TORC_CLIENT_RING_EVENTS_H
#define TORC_CLIENT_RING_EVENTS_H

#include "client/ring/shared/cells.h"

#include <jansson.h>

#define EVENT_WORD_SIZE 16

struct event {
    uint64_t time_ms;            /* by the clock of `node` */
    uint64_t after_epoch, epoch; /* both 0 = only `node` knows of it */
    char kind[EVENT_WORD_SIZE], level[EVENT_WORD_SIZE];
    struct bytes text;            /* borrowed from the reply */
    const struct view_node *node; /* that has reported it; borrowed */
    size_t order;                 /* among the events of one millisecond */
};

/* Zeroed: empty. */
struct events {
    struct event *items;
    size_t count;
};
void events_deinit(struct events *events);

/* Adds a node's reply to INFO events, which is borrowed until events_deinit. 0 or TORC_ENOMEM. */
int events_add(struct events *events, const struct view_node *node,
               struct bytes reply) TORC_MUST_USE;
/* Sorts the events, the oldest first, and keeps one report of each. */
void events_merge(struct events *events);

void events_render(struct buf *out, const struct events *events, struct look look);
/* An array; NULL without memory. */
json_t *events_render_json(const struct events *events);

#endif
