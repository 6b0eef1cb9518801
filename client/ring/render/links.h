/*
 * What `torc-ring links` shows: the delays that each node has measured to the peers that it probes.
 * Pure.
 */
#ifndef TORC_CLIENT_RING_LINKS_H
#define TORC_CLIENT_RING_LINKS_H

#include "base/buf.h"
#include "client/ring/shared/cells.h"
#include "ring/view/view.h"

#include <jansson.h>

/* Everything is borrowed. */
struct link_replies {
    const struct view *view;
    /* Each node's reply to `INFO links`; without data if it has not answered, or was not asked. */
    const struct bytes *texts;
};

/* False for a node that is down, and so would not answer. An excluded node does answer. */
bool links_should_ask(const struct view_node *node);
/* True if a link is not well, or a node that should answer does not. */
bool links_have_problem(const struct link_replies *replies);
void links_render(struct buf *out, const struct link_replies *replies, struct look look);
/* NULL without memory. */
json_t *links_render_json(const struct link_replies *replies);

#endif
