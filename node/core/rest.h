/*
 * Idle mode. A node *rests* when it has had no request and no effect for a second or more, and the
 * cluster has been calm. Its threads then wake rarely, and skip checks of slots that cannot have
 * changed. The first request or trouble ends the rest for all threads at once. Any thread.
 */
#ifndef TORC_NODE_CORE_REST_H
#define TORC_NODE_CORE_REST_H

#include "node/core/node.h"

#include <stdatomic.h>
#include <stdbool.h>

#define REST_AFTER_SECONDS 2 /* ticks; the first may come right after the last activity */

static inline bool node_rests(const struct node *node)
{
    return atomic_load_explicit(&node->quiet_seconds, memory_order_relaxed) >= REST_AFTER_SECONDS;
}

/* The control thread calls this once a second. */
void rest_count_second(struct node *node);
/* Ends the rest, because something has happened. Cheap enough for every round of a loop. */
void rest_interrupt(struct node *node);

#endif
