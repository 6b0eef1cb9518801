/*
 * The side of MONITOR that runs at each monitored node. The node's feed of lines runs only while
 * monitors keep reading it. The first read marks all sessions, so that the filter sees their
 * commands, and the marks are removed when nobody has read for a while. So a node need not be told
 * that a monitor, or the monitor's node, is gone. Any worker.
 */
#ifndef TORC_NODE_OBSERVE_MONITORED_H
#define TORC_NODE_OBSERVE_MONITORED_H

#include "base/buf.h"

#include <stdint.h>

struct node;
struct prepared;
struct session;

/* Adds a line for a client's request, which must be valid. */
void monitored_add(struct node *node, const struct session *session,
                   const struct prepared *prepared);
/* Adds whole lines. Any thread, also with a slot's lock. */
void monitored_add_lines(struct node *node, const struct buf *lines);
/* Appends the lines from *position on, as monitors get them, and advances it. */
void monitored_read(struct node *node, uint64_t *position, struct buf *out);

#endif
