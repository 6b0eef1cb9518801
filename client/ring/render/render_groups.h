/*
 * Key groups, and plans to change them, as text of at most 80 columns and as JSON. Pure.
 */
#ifndef TORC_CLIENT_RING_RENDER_GROUPS_H
#define TORC_CLIENT_RING_RENDER_GROUPS_H

#include "client/ring/shared/cells.h"
#include "ring/view/view.h"

#include <jansson.h>

struct group_plan {
    const struct view *view;               /* borrowed, like the next two */
    const struct group_proposal *proposal; /* not the removal of a group that does not exist */
    const struct key_groups *next;         /* from key_groups_begin; NULL = nothing to do */
    struct group_size moved;               /* `scanned` is that of the node with the most keys */
    uint64_t bytes_evicted;                /* of `moved`: they are evicted, so that the rest fits */
    bool is_measured;                      /* all nodes that are up have added to `moved` */
};

/* These append to `out`, and set out->failed if memory runs out. */
void render_groups(struct buf *out, const struct view *view, struct look look);
/* For `status`: only the names and the change under way; nothing if there is neither. */
void render_group_names(struct buf *out, const struct view *view, struct look look);
void render_group_plan(struct buf *out, const struct group_plan *plan);

/* These return a new reference, or NULL without memory. */
json_t *render_groups_json(const struct view *view);
json_t *render_group_plan_json(const struct group_plan *plan, const char *outcome);

#endif
