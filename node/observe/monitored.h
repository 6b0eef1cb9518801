/*
 * A node's side of being monitored. Its feed runs only while monitors keep reading it: the first
 * read marks all sessions, so that the filter sees their commands, and the marks go when nobody has
 * read for a while. So a node need not hear that a monitor, or its node, is gone. Any worker.
 */
#ifndef TORC_NODE_OBSERVE_MONITORED_H
#define TORC_NODE_OBSERVE_MONITORED_H

#include "base/buf.h"

#include <stdint.h>

struct node;
struct prepared;
struct session;

/* Adds a line for a client's request, which is lawful. */
void monitored_add(struct node *node, const struct session *session,
                   const struct prepared *prepared);
/* Adds whole lines. Any thread, also with a slot's lock. */
void monitored_add_lines(struct node *node, const struct buf *lines);
/* Appends the lines from *position on, as monitors get them, and advances it. */
void monitored_read(struct node *node, uint64_t *position, struct buf *out);

#endif
